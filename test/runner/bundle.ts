// Bundles each test job into a single program, which starts in a third of the time that it takes to
// load hundreds of TypeScript modules. npm packages are not bundled, and import.meta still refers
// to the source file.
import { readFile } from 'node:fs/promises'
import { dirname, join, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { build, type Plugin } from 'esbuild'
import type { Job } from './plan.ts'
import { ROOT } from './tiers.ts'

const PRELOAD = 'test/support/preload.ts'
/**
 * Tests mostly create short-lived objects, so a larger V8 young generation cuts their run time by a
 * fifth.
 */
const NODE_FLAGS = ['--enable-source-maps', '--max-semi-space-size=64']
/** Unit tests keep every core busy, so helper threads for garbage collection only add CPU time. */
const GROUP_FLAGS = ['--single-threaded-gc']

/**
 * Writes the bundles to `dir`, which must be inside the repository so that Node can resolve
 * packages.
 * @returns the Node command-line arguments for each job
 */
export async function bundleJobs(
  jobs: readonly Job[],
  dir: string,
): Promise<ReadonlyMap<Job, readonly string[]>> {
  await build({
    absWorkingDir: ROOT,
    entryPoints: [
      { in: PRELOAD, out: 'preload' },
      ...jobs.map((_, at) => ({ in: `job:${at}`, out: String(at) })),
    ],
    outdir: dir,
    outExtension: { '.js': '.mjs' },
    bundle: true,
    splitting: true,
    format: 'esm',
    platform: 'node',
    target: 'node26',
    sourcemap: true,
    // Node parses each source map when it loads the module, so keep the maps small. tap reads the
    // sources from disk.
    sourcesContent: false,
    conditions: ['development'],
    // CommonJS source files load their packages with require().
    banner: {
      js: `const require = process.getBuiltinModule('module').createRequire(${JSON.stringify(join(dir, 'preload.mjs'))})`,
    },
    plugins: [jobEntryPoints(jobs), sourceLocations, externalPackages],
    logLevel: 'warning',
  })
  const flags = [...NODE_FLAGS, `--import=${join(dir, 'preload.mjs')}`]
  return new Map(
    jobs.map((job, at) => [
      job,
      [...(job.files.length > 1 ? GROUP_FLAGS : []), ...flags, join(dir, `${at}.mjs`)],
    ]),
  )
}

/**
 * Generates the entry point for each job. If it runs several test files, each is loaded inside its
 * own subtest, and that subtest replaces the `t` that the file imports from tap.
 */
function jobEntryPoints(jobs: readonly Job[]): Plugin {
  const grouped = jobs.flatMap(({ files }) => (files.length > 1 ? files : []))
  const importers = new Set(grouped.map(file => resolve(ROOT, file)))
  return {
    name: 'job entry points',
    setup(plugin) {
      plugin.onResolve({ filter: /^job:/ }, ({ path }) => ({
        path: path.slice('job:'.length),
        namespace: 'job',
      }))
      plugin.onLoad({ filter: /./, namespace: 'job' }, ({ path }) => {
        const { files, timeoutMs } = jobs[Number(path)] as Job
        const load = (file: string): string =>
          `await import(${JSON.stringify(resolve(ROOT, file))})`
        const subtests = files.map(
          file => `root.test(${JSON.stringify(file)}, { timeout: ${timeoutMs} }, async t => {
            globalThis.testOfFile = t
            ${load(file)}
          })`,
        )
        const contents = [
          "import { loadTap } from './test/runner/load-tap.ts'",
          'const root = await loadTap()',
          ...(files.length > 1 ? ['root.setTimeout(0)', ...subtests] : files.map(load)),
        ].join('\n')
        return { contents, loader: 'js', resolveDir: ROOT }
      })
      plugin.onResolve({ filter: /^tap$/ }, ({ importer }) =>
        importers.has(importer) ? { path: importer, namespace: 'subtest' } : undefined,
      )
      plugin.onLoad({ filter: /./, namespace: 'subtest' }, () => ({
        contents: 'export default globalThis.testOfFile',
      }))
    },
  }
}

/** Replaces `import.meta` with the location of the source. */
const sourceLocations: Plugin = {
  name: 'source locations',
  setup(plugin) {
    plugin.onLoad({ filter: /\.ts$/ }, async ({ path }) => {
      const source = await readFile(path, 'utf8')
      const contents = source
        .replaceAll('import.meta.dirname', JSON.stringify(dirname(path)))
        .replaceAll('import.meta.url', JSON.stringify(pathToFileURL(path).href))
      return { contents, loader: 'ts' }
    })
  },
}

/**
 * Excludes npm packages from the bundle, so that Node loads them at run time. The workspace package
 * is bundled like any other source.
 */
const externalPackages: Plugin = {
  name: 'external packages',
  setup(plugin) {
    plugin.onResolve({ filter: /^[^./]/ }, ({ path, kind }) =>
      kind === 'entry-point' || path === 'raft-ts' || path.startsWith('raft-ts/')
        ? undefined
        : { path, external: true },
    )
  },
}
