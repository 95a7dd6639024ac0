// A clone is a host that runs with a copy of another host's node identity.

/** How often a clone reports that it is still running. */
export const CLONE_REPORT_MS = 20_000

/** What to do on a clone. */
export const CLONE_REMEDY =
  'to add this host as a new node, run "skein swarm leave" on it and join again; to replace the original, turn the original off and restart the daemon on this host'

/** Describes a clone to the users of the cluster. */
export function cloneNotice(address: string): string {
  return `a clone of this node is running at ${address} and was rejected; turn the clone off, or run "skein swarm leave" on it and join it as a new node`
}
