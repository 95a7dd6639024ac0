/** Longest host name that the kernel accepts (sethostname(2)). */
export const HOSTNAME_MAX = 64

/** A host name consists of letters, digits and `_`, optionally separated by `.` and `-`. */
const HOST_NAME = /^[a-zA-Z0-9_](?:[a-zA-Z0-9_.-]*[a-zA-Z0-9_])?$/

export function isHostName(text: string, lengthMax = HOSTNAME_MAX): boolean {
  return text.length <= lengthMax && HOST_NAME.test(text)
}

/**
 * Whether the string is a valid network alias. Unlike a host name, an alias may end in `.` or `-`,
 * as Docker Engine allows.
 */
export function isAlias(text: string): boolean {
  return /^[a-zA-Z0-9_][a-zA-Z0-9_.-]*$/.test(text)
}

/**
 * Maximum length of a node name (RFC 1035, section 2.3.4). `--hostname` accepts longer names than
 * the kernel does.
 */
const NODE_NAME_MAX = 253

/**
 * Sanitizes the host name that a node reports so that it is safe to use on a command line. The
 * kernel accepts any bytes as a host name, so invalid characters are replaced with `-`. Returns ''
 * if no valid characters remain.
 */
export function nodeHostName(text: string): string {
  if (isHostName(text, NODE_NAME_MAX)) return text
  return text
    .slice(0, NODE_NAME_MAX)
    .replace(/[^a-zA-Z0-9_.-]/g, '-')
    .replace(/^[.-]+|[.-]+$/g, '')
}
