/** What the checklist of `setup` says about one step. */

export interface Finding {
  readonly done: boolean;
  readonly text: string;
  /** Set for an optional step that is not in use. It counts as done, but is not ticked off. */
  readonly unused?: true;
  /** For an open step: the command that does it without `setup`. */
  readonly command?: string | undefined;
}

export const done = (text: string): Finding => ({ done: true, text });

export const unused = (text: string): Finding => ({ done: true, text, unused: true });

export const open = (text: string, command: string): Finding => ({
  done: false,
  text,
  command: `ecdsa-mpc ${command}`,
});

/** A step that cannot be checked before an earlier one is done. */
export const NOT_YET: Finding = { done: false, text: '' };
