// Timeouts of a unary call on its way from the client to the leader. Each is longer than the next
// hop's, so the user gets the error of the component that knows the cause.

/** How long the leader waits for a backup repository while it handles a call. */
export const REPOSITORY_TIMEOUT_MS = 25_000
/** How long the leader waits for a transaction to commit, for example during a disk stall. */
export const COMMIT_TIMEOUT_MS = 25_000
/** How long a follower waits for the leader's response to a forwarded call. */
export const FORWARD_TIMEOUT_MS = Math.max(REPOSITORY_TIMEOUT_MS, COMMIT_TIMEOUT_MS) + 3_000
/** How long the CLI waits for a write, or for a read from a backup repository. */
export const CALL_TIMEOUT_MS = FORWARD_TIMEOUT_MS + 2_000
/** How long a write waits while a quorum is electing a leader. */
export const ELECTION_WRITE_MS = 20_000
