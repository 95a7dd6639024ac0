// Defines how each compose file key is handled. `reference.ts` generates the manual's table from
// these definitions, and ComposeReader.only() enforces them.
import type { IgnoredCategory, IgnoredSetting } from '../service/ignored-setting.ts'

export type KeySupport =
  | { readonly kind: 'honoured' }
  /** The key is ignored with a warning. It has no meaning in a cluster, and restricts nothing. */
  | { readonly kind: 'warned'; readonly why: string; readonly controls: IgnoredCategory }
  /** The key is rejected, because without it the service would not work, or be less restricted. */
  | { readonly kind: 'refused'; readonly why: string }

export type ComposeKeyTable = Readonly<Record<string, KeySupport>>

/** Builds a table of compose keys. @param honoured the supported keys, separated by whitespace */
export function keys(
  honoured: string,
  warned: Readonly<Record<string, IgnoredSetting>> = {},
  rejected: Readonly<Record<string, string>> = {},
): ComposeKeyTable {
  return Object.fromEntries<KeySupport>([
    ...honoured.split(/\s+/).map(key => [key, { kind: 'honoured' }] as const),
    ...Object.entries(warned).map(
      ([key, [controls, why]]) => [key, { kind: 'warned', why, controls }] as const,
    ),
    ...Object.entries(rejected).map(([key, why]) => [key, { kind: 'refused', why }] as const),
  ])
}
