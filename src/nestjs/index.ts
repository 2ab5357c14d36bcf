/**
 * @module
 * The entry point of `balsa/nestjs`.
 *
 * Relies on an internal: a NestJS module's `distance` and `hooksPriority`; wrapped methods of its scheduler and of
 * `CronJob`, and that class's `_callbacks`. Tested in `test/unit/nestjs`, `test/project/install/nestjs.test.ts`,
 * `test/project/install/nestjs-versions.test.ts`.
 */

export { BalsaModule } from "./module.ts";
export type { BalsaModuleAsyncOptions, BalsaModuleOptions, CronSettings } from "./options.ts";
export { type ThrottlerStorage, type ThrottlerStorageOptions, throttlerStorage } from "./throttler.ts";
