// Loads the cases from a bundle, in which the control loops run much faster than under tsx.
import { mkdir, mkdtemp, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { bundle } from '../sim/bundle.ts'
import type * as space from './space.ts'

export async function bundledSpace(): Promise<typeof space> {
  // Inside the repository, so that the bundle finds its packages.
  const cache = join(import.meta.dirname, '../../node_modules/.cache')
  await mkdir(cache, { recursive: true })
  const dir = await mkdtemp(join(cache, 'exhaustive-'))
  try {
    const program = join(dir, 'space.mjs')
    await bundle(program, [], 'test/exhaustive/space.ts')
    return (await import(program)) as typeof space
  } finally {
    await rm(dir, { recursive: true, force: true })
  }
}
