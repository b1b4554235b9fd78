/**
 * Shifts the date of a process by the number of milliseconds in an environment variable. Tests load this file
 * into daemons and commands with `--import`.
 */
export const SHIFT = 'ECDSA_MPC_TEST_DATE_SHIFT';

export const RealDate: DateConstructor = Date;

const now = (): number => RealDate.now() + Number(process.env[SHIFT] ?? 0);

globalThis.Date = new Proxy(RealDate, {
  construct: (target, args, made) => Reflect.construct(target, args.length === 0 ? [now()] : args, made),
  get: (target, name) => (name === 'now' ? now : Reflect.get(target, name)),
});
