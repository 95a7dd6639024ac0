import { styleText } from 'node:util'

/** Functions that colour a string, or return it unchanged if colour is disabled. */
export interface Paint {
  readonly good: (text: string) => string
  readonly bad: (text: string) => string
  readonly busy: (text: string) => string
  readonly dim: (text: string) => string
  readonly bold: (text: string) => string
}

export type ColorMode = 'auto' | 'always' | 'never'

/**
 * Whether to use colours. --color takes precedence, then NO_COLOR and FORCE_COLOR. Otherwise
 * colours are used on a terminal, unless TERM is "dumb" or CI is set.
 * @see https://no-color.org
 */
export function wantsColor(
  mode: ColorMode,
  env: Readonly<Record<string, string | undefined>>,
  isTty: boolean,
): boolean {
  if (mode !== 'auto') return mode === 'always'
  if ((env['NO_COLOR'] ?? '') !== '') return false
  if ((env['FORCE_COLOR'] ?? '') !== '') return env['FORCE_COLOR'] !== '0'
  return isTty && env['TERM'] !== 'dumb' && (env['CI'] ?? '') === ''
}

export function paint(enabled: boolean): Paint {
  const styled =
    (style: Parameters<typeof styleText>[0]) =>
    (text: string): string =>
      enabled ? styleText(style, text, { validateStream: false }) : text
  return {
    good: styled('green'),
    bad: styled('red'),
    busy: styled('yellow'),
    dim: styled('dim'),
    bold: styled('bold'),
  }
}
