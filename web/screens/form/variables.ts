import { parseDotEnv } from '../../../services/compose/file/dotenv.ts'
import {
  canApplicationDecrypt,
  encryptionOf,
  fileEncryptionOf,
} from '../../../services/format/ciphertext.ts'
import type { VariableFormRow } from './fields.ts'

/**
 * Adds the variables of a `.env` file to the rows. A variable that exists gets the new value.
 * @throws Error that includes the line number, or names a reference that has no value
 */
export function withDotEnv(
  rows: readonly VariableFormRow[],
  text: string,
): readonly VariableFormRow[] {
  const bytes = new TextEncoder().encode(text)
  const tool = encryptionOf(bytes)
  if (tool && (fileEncryptionOf(bytes) || !canApplicationDecrypt(tool)))
    throw new Error(`the text is encrypted with ${tool}; decrypt it, or add each variable as a row`)
  const { values, unset } = parseDotEnv(
    text.replace(/^\uFEFF/, '').replace(/\r\n?/g, '\n'),
    {},
    { quotesInput: true },
  )
  // Otherwise, a password that contains a dollar sign would be truncated without notice.
  if (unset.length > 0)
    throw new Error(
      `the text refers to $${unset[0]}, which it does not set; to keep a "$", put the value in single quotes`,
    )
  const kept = rows.filter(({ name, value }) => name !== '' || value !== '')
  const names = new Set(kept.map(({ name }) => name.trim()))
  return [
    ...kept.map(row => ({ ...row, value: values.get(row.name.trim()) ?? row.value })),
    ...[...values].filter(([name]) => !names.has(name)).map(([name, value]) => ({ name, value })),
  ]
}
