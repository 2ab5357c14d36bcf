/**
 * @module
 * Checks that each method of a public object guards against extra arguments.
 */

import { expect } from "chai";
import { warningsDuring } from "../warnings.ts";

/**
 * A method's number of parameters. `warns`: it has no data to lose, and works. `ends`: it ends something, whatever it is given. `standard`: it takes any number, or
 * JavaScript or another package defines its parameters.
 */
type Arity = number | "warns" | "ends" | "standard";

/** The compiler rejects a table that lacks a method. */
export type MethodTable<Subject> = {
  readonly [Name in keyof Subject & string as Subject[Name] extends (...given: never[]) => unknown
    ? Name
    : never]: Arity;
};

const callback = (): void => undefined;

/** Expects `call` to reject data, options and a callback after `count` arguments, before it looks at those. */
export async function expectGuard(name: string, count: number, call: (given: unknown[]) => unknown): Promise<void> {
  for (const extras of [["EX", 10], [{ ttl: "1s" }], [undefined, callback]]) {
    const error = await outcomeOf(() => call([...Array.from({ length: count }, () => callback), ...extras]));
    const position = count + extras.findIndex((extra) => extra !== undefined) + 1;
    expect(error, name).to.include({ code: "BAD_REQUEST" });
    expect(String(error), name).to.match(new RegExp(`argument ${position} is .*; use .*\\b${name}\\(`));
  }
}

/** Calls the methods in the table's order, so those that end the subject come last. */
export async function expectGuards<Subject extends object>(
  subject: Subject,
  table: MethodTable<Subject>,
): Promise<void> {
  for (const [name, arity] of Object.entries<Arity>(table)) {
    const call = (given: unknown[]): unknown => Reflect.apply(Reflect.get(subject, name) as () => void, subject, given);
    if (typeof arity === "number") await expectGuard(name, arity, call);
    if (arity === "warns") await expectWarning(name, call);
    if (arity !== "ends") continue;
    expect(await warningsDuring(() => call(["SIGTERM", 15, { force: true }])), name).to.deep.equal([]);
    const warnings = await warningsDuring(() => call([callback]));
    expect(warnings.join(), name).to.contain("the callback will never be called");
  }
}

async function expectWarning(name: string, call: (given: unknown[]) => unknown): Promise<void> {
  let outcome: unknown;
  const warnings = await warningsDuring(
    async () => (outcome = await outcomeOf(() => call([undefined, undefined, undefined, { applied: 2 }]))),
  );
  expect(outcome, name).not.to.be.instanceOf(Error);
  expect(warnings.join(), name).to.match(new RegExp(`one too many; use .*\\b${name}\\(`));
}

/** What the call returns or throws. An iterator is asked for its first item. */
async function outcomeOf(call: () => unknown): Promise<unknown> {
  try {
    const result = (await call()) as Partial<AsyncIterable<unknown>> | undefined;
    return (await result?.[Symbol.asyncIterator]?.().next()) ?? result;
  } catch (cause) {
    return cause;
  }
}
