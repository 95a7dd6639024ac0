// A setting that restricts who can reach a container, or what a container may do, is honoured or
// rejected. Every table of ignored settings therefore has to say why each one is no such
// restriction.
// @see docs/reference/restrictions.md

/** What an ignored setting controls. Do not add a category for a restriction: reject it instead. */
export type IgnoredCategory =
  /** It gives a container more access, so ignoring it is the safe side. */
  | 'extra access'
  /** It divides CPU, memory or disk among containers. */
  | 'resources'
  /** It selects a name, an address, a route or a driver. */
  | 'naming'
  /** It is information for tools, or controls what they do. */
  | 'tooling'
  /** It has no effect on Docker Engine for Linux either. */
  | 'nothing'

/** The category, and the warning that the user sees. */
export type IgnoredSetting = readonly [controls: IgnoredCategory, why: string]
