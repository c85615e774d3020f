// Unapplied edits. Apart from the credentials, they are the only state of a user outside the components.
import type { Edit } from "./workloads/kinds";

/** drafts holds edits by kind and ID, so that they survive a look at another page or an expired session. */
export const drafts = new Map<string, Edit>();

let author: string | undefined;

/** keepDraftsOf discards the drafts unless they are that user's. */
export function keepDraftsOf(user: string) {
  if (user !== author) drafts.clear();
  author = user;
}
