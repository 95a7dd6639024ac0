import { mkdir, writeFile } from 'node:fs/promises'
import { dirname } from 'node:path'
import { flushDirectory } from '../runtime/fs.ts'
import { replaceFile } from '../runtime/replace-file.ts'
import { Failure } from './failure.ts'

const NEW_PRIVATE_FILE = { flag: 'wx', mode: 0o600, flush: true }

/** Implements Context.writePrivateFile() using the real file system. */
export async function writePrivateFile(
  path: string,
  chunks: AsyncIterable<Uint8Array>,
  { createDirectory = false }: { readonly createDirectory?: boolean } = {},
): Promise<void> {
  const temporary = `${path}.${process.pid}.tmp`
  try {
    if (createDirectory) await mkdir(dirname(path), { recursive: true, mode: 0o700 })
    await replaceFile(path, temporary, () => writeFile(temporary, chunks, NEW_PRIVATE_FILE))
    // Windows cannot sync a directory.
    if (process.platform !== 'win32') await flushDirectory(dirname(path))
  } catch (error) {
    // An error of the chunks' source has its own explanation.
    if (!(error instanceof Error && 'syscall' in error)) throw error
    throw new Failure(`cannot write ${path}: ${error.message}`, { cause: error })
  }
}
