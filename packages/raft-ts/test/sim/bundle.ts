// Bundles the simulation into a single JavaScript file that starts quickly, optionally with an
// injected bug.
import { readFile } from 'node:fs/promises'
import { fileURLToPath } from 'node:url'
import { Worker } from 'node:worker_threads'
import { build, type Plugin } from 'esbuild'
import type { Outcome, Seeds } from './share.ts'

/** A text replacement in one source file. The original text must occur exactly once. */
export interface Edit {
  /** The file's path, relative to `packages/raft-ts/src`. */
  readonly file: string
  readonly from: string
  readonly to: string
}

const share = fileURLToPath(new URL('./share.ts', import.meta.url))
const source = fileURLToPath(new URL('../../src/', import.meta.url))

/**
 * @throws Error if an edit does not match exactly once (the message identifies the edit), or if the
 * result is not a valid program
 */
export async function bundle(outfile: string, edits: readonly Edit[] = []): Promise<void> {
  await build({
    entryPoints: [share],
    outfile,
    bundle: true,
    platform: 'node',
    format: 'esm',
    conditions: ['development'],
    logLevel: 'silent',
    plugins: [planter(edits)],
  })
}

export function planter(edits: readonly Edit[]): Plugin {
  const files = new Map<string, string>()
  return {
    name: 'planter',
    setup(builder) {
      builder.onStart(async () => {
        for (const { file, from, to } of edits) {
          const text = files.get(file) ?? (await readFile(source + file, 'utf8'))
          const pieces = text.split(from)
          if (pieces.length !== 2)
            throw new Error(`${file} has ${pieces.length - 1} places that read: ${from}`)
          files.set(file, pieces.join(to))
        }
      })
      builder.onLoad({ filter: /\.ts$/ }, ({ path }) => {
        if (!path.startsWith(source)) return undefined
        const contents = files.get(path.slice(source.length))
        return contents === undefined ? undefined : { contents, loader: 'ts' }
      })
    },
  }
}

/**
 * Young generation size. With V8's default of 48 MB, a tenth of the simulation's time is spent
 * copying surviving objects.
 */
const YOUNG_MB = 96

/**
 * Runs seeds in a worker thread, which starts faster than a process.
 * @throws the error that terminated the program
 */
export async function runBundle(program: string, seeds: Seeds): Promise<Outcome> {
  // Start the worker without the loaders of tap.
  const plain = { execArgv: [], env: { ...process.env, NODE_OPTIONS: '' } }
  const worker = new Worker(program, {
    ...plain,
    workerData: seeds,
    resourceLimits: { maxYoungGenerationSizeMb: YOUNG_MB },
  })
  return new Promise((resolve, reject) => {
    worker.once('message', resolve)
    worker.once('error', reject)
    worker.once('exit', code => reject(new Error(`the simulation ended with ${code}`)))
  })
}
