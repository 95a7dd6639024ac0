// Defines how each compose file key is handled. `reference.ts` generates the manual's table from
// these definitions, and ComposeReader.only() enforces them.

export type KeySupport =
  | { readonly kind: 'honoured' }
  /**
   * The key is ignored with a warning, because it has no meaning in a cluster or has little effect.
   */
  | { readonly kind: 'warned'; readonly why: string }
  /** The key is rejected, because the service would not work as intended if it were ignored. */
  | { readonly kind: 'refused'; readonly why: string }

export type ComposeKeyTable = Readonly<Record<string, KeySupport>>

/** Builds a table of compose keys. @param honoured the supported keys, separated by whitespace */
export function keys(
  honoured: string,
  warned: Readonly<Record<string, string>> = {},
  rejected: Readonly<Record<string, string>> = {},
): ComposeKeyTable {
  const fates = (kind: 'warned' | 'refused', whys: Readonly<Record<string, string>>) =>
    Object.entries(whys).map(([key, why]) => [key, { kind, why }] as const)
  return Object.fromEntries<KeySupport>([
    ...honoured.split(/\s+/).map(key => [key, { kind: 'honoured' }] as const),
    ...fates('warned', warned),
    ...fates('refused', rejected),
  ])
}
