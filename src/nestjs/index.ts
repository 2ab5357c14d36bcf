/**
 * @module
 * The entry point of `balsa/nestjs`.
 */

export { BalsaModule } from "./module.ts";
export type { BalsaModuleAsyncOptions, BalsaModuleOptions, CronSettings } from "./options.ts";
export { type ThrottlerStorage, type ThrottlerStorageOptions, throttlerStorage } from "./throttler.ts";
