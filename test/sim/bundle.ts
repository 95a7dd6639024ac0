// Bundles the simulation into one JavaScript file. The bundle starts quickly, and bugs can be
// injected into it during the build.
import { mkdir, mkdtemp, readFile, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { build, type Plugin } from 'esbuild'

/** A text replacement in one file. The text to replace must occur exactly once. */
export interface Edit {
  /** Path relative to the repository root. */
  readonly file: string
  readonly from: string
  readonly to: string
}

const root = fileURLToPath(new URL('../../', import.meta.url))

/** @throws Error if an edit does not match exactly once, or if the edited code does not compile */
export async function bundle(
  outfile: string,
  edits: readonly Edit[] = [],
  entry = 'test/sim/share.ts',
): Promise<void> {
  await build({
    entryPoints: [join(root, entry)],
    outfile,
    bundle: true,
    platform: 'node',
    format: 'esm',
    conditions: ['development'],
    logLevel: 'silent',
    plugins: [packagesStay, planter(edits)],
  })
}

/**
 * Calls `work` with a temporary bundle. The bundle is written inside the repository so that its
 * imports resolve.
 */
export async function withBundle<T>(work: (program: string) => Promise<T>): Promise<T> {
  const cache = join(root, 'node_modules/.cache')
  await mkdir(cache, { recursive: true })
  const dir = await mkdtemp(join(cache, 'sim-'))
  try {
    const program = join(dir, 'share.mjs')
    await bundle(program)
    return await work(program)
  } finally {
    await rm(dir, { recursive: true, force: true })
  }
}

/**
 * Keeps npm packages out of the bundle, except for raft-ts, which is bundled from its sources in
 * this repository.
 */
const packagesStay: Plugin = {
  name: 'packages stay',
  setup(builder) {
    builder.onResolve({ filter: /^[^./]/ }, ({ path }) =>
      path.startsWith('raft-ts') ? undefined : { path, external: true },
    )
  },
}

function planter(edits: readonly Edit[]): Plugin {
  return {
    name: 'planter',
    async setup(builder) {
      for (const [file, contents] of await editedFiles(edits))
        builder.onLoad({ filter: new RegExp(`/${file}$`) }, ({ path }) =>
          path === join(root, file) ? { contents, loader: 'ts' } : undefined,
        )
    },
  }
}

/**
 * Returns the contents of each edited file, keyed by path.
 * @throws Error if an edit does not match exactly once
 */
export async function editedFiles(edits: readonly Edit[]): Promise<ReadonlyMap<string, string>> {
  const files = new Map<string, string>()
  for (const { file, from, to } of edits) {
    const text = files.get(file) ?? (await readFile(join(root, file), 'utf8'))
    const pieces = text.split(from)
    if (pieces.length !== 2)
      throw new Error(`${file} has ${pieces.length - 1} places that read: ${from}`)
    files.set(file, pieces.join(to))
  }
  return files
}
