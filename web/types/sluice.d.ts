// The browser client of Sluice, version 1. Later releases only add to what is declared here.

/** A bearer token, or a function that is asked for one whenever the client connects. */
export type Token = string | (() => string | Promise<string>);

/** A message for the user, in English. Its wording may change. */
export interface Notice {
  title: string;
  /** The cause, or ''. */
  detail: string;
  /** What the user can do, or ''. */
  next: string;
}

/** An error response from the node, or the lack of any response. */
export class SluiceError extends Error {
  private constructor();
  /** The HTTP status, or 0 without a response. */
  readonly status: number;
  /** The name of the problem type, such as "not-live", or ''. */
  readonly problem: string;
  /** The explanation for developers, or ''. */
  readonly detail: string;
}

declare class Emitter<Events> extends EventTarget {
  addEventListener<Type extends keyof Events & string>(type: Type, listener: (event: Events[Type]) => void, options?: boolean | AddEventListenerOptions): void;
  addEventListener(type: string, listener: EventListenerOrEventListenerObject | null, options?: boolean | AddEventListenerOptions): void;
  removeEventListener<Type extends keyof Events & string>(type: Type, listener: (event: Events[Type]) => void, options?: boolean | EventListenerOptions): void;
  removeEventListener(type: string, listener: EventListenerOrEventListenerObject | null, options?: boolean | EventListenerOptions): void;
}

export type { Emitter };

// Playing and publishing

// Calls
