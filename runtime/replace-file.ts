// Replaces a file through a draft, so that a reader sees either all of the old content or all of
// the new. Neither function leaves its draft behind, and neither syncs the directory.
import { renameSync, rmSync, writeFileSync, type WriteFileOptions } from 'node:fs'
import { rename, rm } from 'node:fs/promises'

/** @param write creates `draft`, and flushes it if the content must survive a crash */
export async function replaceFile(
  path: string,
  draft: string,
  write: () => Promise<void>,
): Promise<void> {
  try {
    await write()
    await rename(draft, path)
  } catch (error) {
    // The first error names the cause.
    await rm(draft, { force: true }).catch(() => undefined)
    throw error
  }
}

export function replaceFileSync(
  path: string,
  draft: string,
  data: Uint8Array | string,
  options: WriteFileOptions,
): void {
  try {
    writeFileSync(draft, data, options)
    renameSync(draft, path)
  } catch (error) {
    rmSync(draft, { force: true })
    throw error
  }
}
