/**
 * @module
 * Lets a released function take or return more, while the programs that use its former type still compile.
 */

/**
 * `Current` for callers, and `any` for implementers, since each release had another type. Give the function a type parameter `Call extends true = true`,
 * and declare its signature twice: TypeScript compares overloads with their type parameters replaced by `any`.
 */
// oxlint-disable-next-line typescript/no-explicit-any -- Only `any` is assignable both to and from each released type.
export type Widened<Call, Current> = unknown extends Call ? any : Current;

/**
 * Like `Widened`, for a parameter of a function with `Call = true`. The function then fits a callback with any argument in
 * that position. `Parameters` still gives `Current`, because it replaces `Call` by `unknown` instead of `any`.
 */
// oxlint-disable-next-line typescript/no-explicit-any -- Only `any` accepts every callback's argument.
export type WidenedParameter<Call, Current> = 0 extends 1 & Call ? any : Current;

/**
 * Options that a released function did not have. As a callback, it may get an index or a result in their place.
 * TypeScript rejects those for a type whose fields are all optional, but not for this intersection.
 */
export type AddedOptions<Options> = Options & AnyValue;

// oxlint-disable-next-line typescript/no-empty-object-type -- TypeScript would simplify an intersection with `{}`.
interface AnyValue {}
