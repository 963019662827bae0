// Fails the type check when sluice.d.ts and the client's implementation differ.
import type { PlayerElement } from '../assets/client/player/element.js';
import type * as Actual from '../assets/client/sluice.js';
import type * as Declared from './sluice.js';

type None<Names extends never> = Names;
type Fits<Have extends Want, Want> = Have;
type Class = new (options: never) => object;

/** Parameters of methods are compared loosely, so this turns each method into a function. */
type Strict<T> = T extends (...args: infer Args) => infer Result ? (...args: Args) => Result : T;
type Members<T> = { [Name in Exclude<keyof T, keyof EventTarget>]: Strict<T[Name]> };
type Mismatches<A, D> = { [Name in keyof A | keyof D]: Name extends keyof A & keyof D ? ([A[Name]] extends [D[Name]] ? never : Name) : Name }[keyof A | keyof D];

/** The members that only one of the classes has, or whose types do not fit. */
type Differences<A extends Class, D extends Class> =
  | Mismatches<Members<InstanceType<A>>, Members<InstanceType<D>>>
  | (ConstructorParameters<D> extends ConstructorParameters<A> ? never : 'constructor');

type Classes = Exclude<keyof typeof Declared, 'SluiceError'>;

export type Checks = [
  None<Exclude<keyof typeof Actual, keyof typeof Declared>>,
  None<{ [Name in Classes]: `${Name}.${Differences<(typeof Actual)[Name], (typeof Declared)[Name]> & string}` }[Classes]>,
  Fits<PlayerElement, Declared.PlayerElement>,
  Fits<Actual.SluiceError, Declared.SluiceError>,
];
