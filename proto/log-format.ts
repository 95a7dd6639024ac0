/**
 * The log format of this release. Nodes report it when they join, and in their descriptions.
 * @see docs/design/store.md#managers-of-different-releases
 */
export const LOG_FORMAT = 6
