// npm run package [-- KIND...]: builds the installation packages in `out/`. KIND is deb, tar, image
// or npm. By default, all kinds are built for all architectures. Packages for other architectures
// than this machine's go to `out/ARCHITECTURE/`, so that a pattern such as skein_*.deb matches one
// file. Progress is written to standard error, and the list of files to standard output.
import { spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  readdirSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { debianPackage } from './debian.ts'
import { image } from './image.ts'
import { npmPackage } from './npm.ts'
import { run } from './run.ts'
import { writeShared } from './shared-files.ts'
import { tarball } from './tarball.ts'
import {
  ALL_ARCHITECTURES,
  type Architecture,
  nodeProgram,
  ownArchitecture,
  programTree,
} from './tree.ts'

const root = resolve(import.meta.dirname, '../..')
const KINDS = ['deb', 'tar', 'image', 'npm'] as const
/** The Debian tools required to build each kind of package. */
const NEEDS: Readonly<Record<string, readonly string[]>> = {
  deb: ['dpkg-deb'],
  image: ['dpkg-deb', 'apt-get'],
}

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    /** The output directory. */
    out: { type: 'string', default: join(root, 'out') },
    /** Build only for this architecture. Repeatable. */
    arch: { type: 'string', multiple: true },
    /** Use the existing dist/ instead of rebuilding it. */
    built: { type: 'boolean', default: false },
    /** Skip compression, which makes packaging about five times faster. */
    fast: { type: 'boolean', default: false },
  },
})
const unknown = positionals.filter(kind => !KINDS.some(known => known === kind))
if (unknown.length > 0)
  throw new Error(`unknown package kind ${unknown.join()} (valid kinds: ${KINDS.join(', ')})`)
const kinds = (positionals.length > 0 ? positionals : KINDS).filter(kind => {
  const missing = (NEEDS[kind] ?? []).filter(name => spawnSync(name, ['--version']).status !== 0)
  if (missing.length === 0) return true
  const message = `cannot build the ${kind} package: ${missing.join(' and ')} not found`
  if (positionals.length > 0) throw new Error(message)
  process.stderr.write(`${message}\n`)
  return false
})

const requested = values.arch ?? ALL_ARCHITECTURES
const unsupported = requested.filter(name => !ALL_ARCHITECTURES.some(known => known === name))
if (unsupported.length > 0)
  throw new Error(
    `unknown architecture ${unsupported.join()} (valid architectures: ${ALL_ARCHITECTURES.join(', ')})`,
  )
const own = ownArchitecture()
const architectures = [...new Set([own, ...ALL_ARCHITECTURES])].filter(name =>
  requested.includes(name),
)
const out = resolve(values.out)

if (!values.built)
  await step('Compiling', () => run(['npm', 'run', '--silent', 'build'], { cwd: root }))
const { version, build } = JSON.parse(readFileSync(join(root, 'dist/package.json'), 'utf8')) as {
  version: string
  build: string
}
mkdirSync(out, { recursive: true })
const work = mkdtempSync(join(tmpdir(), 'skein-package-'))
const share = join(work, 'share')
try {
  if (kinds.includes('npm'))
    await step('Packing the npm package', () => npmPackage(root, join(work, 'npm'), out))
  if (kinds.some(kind => kind !== 'npm')) {
    await step('Writing the man page and completions', () => writeShared(root, version, share))
    for (const architecture of architectures) await packagesFor(architecture)
  }
} finally {
  rmSync(work, { recursive: true, force: true })
}
for (const dir of new Set([out, ...architectures.map(outFor)])) if (existsSync(dir)) writeSums(dir)

function outFor(architecture: Architecture): string {
  return architecture === own ? out : join(out, architecture)
}

async function packagesFor(architecture: Architecture): Promise<void> {
  const [stage, to] = [join(work, architecture), outFor(architecture)]
  const tree = join(stage, 'tree')
  // Downloads for another architecture may be unavailable. That is only an error if it was
  // requested.
  const download = (what: string, title: string, action: () => unknown): Promise<boolean> =>
    step(title, action).then(
      () => true,
      (error: unknown) => {
        if (architecture === own || values.arch) throw error
        process.stderr.write(`Skipped ${what}: ${(error as Error).message.split('\n', 1)[0]}\n`)
        return false
      },
    )
  const hasNode = await download(
    `the ${architecture} packages, because the npm registry did not provide Node.js for ${architecture}`,
    `Fetching Node.js for ${architecture}`,
    () => programTree(root, nodeProgram(undefined, architecture), tree),
  )
  if (!hasNode) return
  mkdirSync(to, { recursive: true })
  const program = { root, version, build, architecture, isFast: values.fast, tree, share }
  if (kinds.includes('deb'))
    await step(`Packing the Debian package for ${architecture}`, () =>
      debianPackage(program, join(stage, 'deb'), to),
    )
  if (kinds.includes('tar'))
    await step(`Packing the tarball for ${architecture}`, () =>
      tarball(program, join(stage, 'tar'), to),
    )
  if (kinds.includes('image'))
    await download(`the ${architecture} image`, `Building the image for ${architecture}`, () =>
      image(program, join(stage, 'image'), to),
    )
  rmSync(stage, { recursive: true })
}

/** Runs one step of the build, and reports its start and its duration. */
async function step(title: string, action: () => unknown): Promise<void> {
  const startMs = performance.now()
  process.stderr.write(`${title}...\n`)
  await action()
  process.stderr.write(`  done in ${Math.round((performance.now() - startMs) / 1000)} s\n`)
}

/** Writes SHA256SUMS for the packages in `dir`, and prints their paths. */
function writeSums(dir: string): void {
  const files = readdirSync(dir).filter(name => name.startsWith('skein') && !name.endsWith('.sums'))
  const sumOf = (name: string): string =>
    createHash('sha256')
      .update(readFileSync(join(dir, name)))
      .digest('hex')
  writeFileSync(join(dir, 'SHA256SUMS'), files.map(name => `${sumOf(name)}  ${name}\n`).join(''))
  process.stdout.write(files.map(name => `${join(dir, name)}\n`).join(''))
}
