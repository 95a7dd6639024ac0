import { encryptionOf } from '../../services/format/ciphertext.ts'
import { decodeText } from '../../services/format/text-file.ts'
import type { CommandContext } from '../context.ts'
import { usage } from '../failure.ts'

/** Reads a credential or another short text, without surrounding white space. */
export async function readTextFile(context: CommandContext, path: string): Promise<string> {
  const bytes = await context.readFile(path)
  const name = path === '-' ? 'standard input' : path
  const tool = encryptionOf(bytes)
  if (tool !== undefined) throw usage(`${name} is encrypted with ${tool}; decrypt it first`)
  try {
    return decodeText(bytes).trim()
  } catch {
    // The decoder's message quotes the file.
    throw usage(`${name} is not valid UTF-8 or UTF-16 text`)
  }
}
