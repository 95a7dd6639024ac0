import type { CommandContext } from '../context.ts'

/**
 * Reads a credential or another short text, without a byte order mark, carriage returns and
 * surrounding white space. Windows PowerShell writes UTF-16.
 */
export async function readTextFile(context: CommandContext, path: string): Promise<string> {
  const bytes = await context.readFile(path)
  const encoding = bytes[0] === 0xff && bytes[1] === 0xfe ? 'utf-16le' : 'utf-8'
  return new TextDecoder(encoding).decode(bytes).replaceAll('\r\n', '\n').trim()
}
