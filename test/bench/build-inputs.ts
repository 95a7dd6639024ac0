// Measures the CPU time in which a deploy finds that a build context has not changed, against
// hashing the same files with tar and sha256sum. The files are in the page cache.
import { execFileSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { CommandContext } from '../../cli/context.ts'
import { InputReader } from '../../cli/stack/inputs/read.ts'
import { parseProject } from '../../services/compose/parse.ts'
import type { Benchmark } from './report.ts'
import { costVsPeer } from './targets.ts'

const FILES = 20_000
const FILES_PER_DIRECTORY = 20
/** Sizes are spread evenly up to this, so the digest cache would apply to none of the files. */
const FILE_BYTES_MAX = 14_000
const RECORDED_RATIO = 0.5

export const buildInputsBenchmark: Benchmark = async ({ rounds }) => {
  const root = mkdtempSync(join(tmpdir(), 'skein-bench-inputs-'))
  try {
    writeContext(root)
    const [skein, peer]: [number[], number[]] = [[], []]
    for (let round = 0; round < rounds; round++) {
      skein.push(checkSeconds(root))
      peer.push(tarSeconds(root))
    }
    const what = `CPU time for ${FILES} unchanged files`
    return [{ what, unit: 's', skein, peer, target: costVsPeer(RECORDED_RATIO) }]
  } finally {
    rmSync(root, { recursive: true })
  }
}

function writeContext(root: string): void {
  writeFileSync(join(root, 'Dockerfile'), 'FROM scratch\nCOPY . .')
  const bytes = randomBytes(FILE_BYTES_MAX)
  for (let index = 0; index < FILES; index++) {
    const number = Math.floor(index / FILES_PER_DIRECTORY)
    const directory = join(root, `package${number % 30}`, `module${number}`)
    if (index % FILES_PER_DIRECTORY === 0) mkdirSync(directory, { recursive: true })
    const size = (index * 7_919) % FILE_BYTES_MAX
    writeFileSync(join(directory, `file${index}.js`), bytes.subarray(0, size))
  }
}

/** Uses a new process, because a deploy's code has not been optimized by earlier rounds either. */
function checkSeconds(root: string): number {
  const args = [...process.execArgv, import.meta.filename, root]
  return Number(execFileSync(process.execPath, args, { encoding: 'utf8' }))
}

function tarSeconds(root: string): number {
  const script = 'TIMEFORMAT="%U %S"; { time tar -cf - . | sha256sum >/dev/null; } 2>&1'
  const env = { ...process.env, LC_ALL: 'C' }
  const times = execFileSync('bash', ['-c', script], { cwd: root, env, encoding: 'utf8' })
  return times.split(' ').reduce((sum, each) => sum + Number(each), 0)
}

async function measureCheck(root: string): Promise<number> {
  const fileName = join(root, 'compose.yml')
  const text = 'services: { web: { build: . } }'
  const options = { fileName, projectName: 'shop', env: {}, readFile: () => Buffer.of() }
  const { stack } = parseProject([{ fileName, text }], options)
  const context = { interrupt: new AbortController().signal, env: {} } as CommandContext
  const before = process.cpuUsage()
  for (const build of stack.builds) await new InputReader(context, stack).read(build, new Map())
  const { user, system } = process.cpuUsage(before)
  return (user + system) / 1e6
}

if (import.meta.main) console.log(await measureCheck(process.argv[2] ?? ''))
