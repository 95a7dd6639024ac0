// Goal: large or unreadable parts of a build context cost little, and fail nothing.
// Method: read real directories, as another user where permissions matter.
import {
  chmodSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  statSync,
  utimesSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import t, { type Test } from 'tap'
import type { CommandContext } from '../../cli/context.ts'
import { writePrivateFile } from '../../cli/private-file.ts'
import { changeSince, summaryOf } from '../../cli/stack/inputs/compare.ts'
import { IgnoreRules } from '../../cli/stack/inputs/dockerignore.ts'
import { InputReader } from '../../cli/stack/inputs/read.ts'
import { withoutUnreadableData } from '../../cli/stack/inputs/unreadable.ts'
import { writtenPathsIn } from '../../cli/stack/inputs/written-paths.ts'
import { parseProject } from '../../services/compose/parse.ts'
import type { ComposeBuild } from '../../services/compose/stack.ts'

const NOBODY = 65_534

function project(t: Test, web: object) {
  const root = mkdtempSync(join(tmpdir(), 'skein-inputs-'))
  t.teardown(() => rmSync(root, { recursive: true }))
  chmodSync(root, 0o777)
  const fileName = `${root}/compose.yml`
  const { stack } = parseProject([{ fileName, text: JSON.stringify({ services: { web } }) }], {
    fileName,
    projectName: 'shop',
    env: {},
    readFile: () => Buffer.of(),
  })
  const build = stack.builds[0] as ComposeBuild
  const context = { interrupt: new AbortController().signal, env: {} } as CommandContext
  const write = (path: string, text = ''): void => {
    mkdirSync(dirname(join(root, path)), { recursive: true })
    writeFileSync(join(root, path), text)
  }
  const read = () => new InputReader(context, stack).read(build, new Map())
  return { root, stack, build, write, read }
}

t.test('unreadable data is neither an input nor sent to the builder', async t => {
  const volumes = ['./db[1]:/db', './media:/media']
  const { root, stack, build, write, read } = project(t, {
    build: { dockerfile: 'Dockerfile.prod' },
    volumes,
  })
  write('Dockerfile.prod', 'FROM a\nCOPY . .')
  write('.dockerignore', 'tmp')
  const before = await read()
  for (const path of ['db[1]/rows', 'media/private', 'media/public']) write(path)
  // Root can read everything.
  const isRoot = process.geteuid?.() === 0
  for (const path of ['db[1]', 'media/private']) chmodSync(join(root, path), 0)
  if (isRoot) process.seteuid?.(NOBODY)
  try {
    t.equal((await read()).digest, before.digest)
    const { flags } = withoutUnreadableData(build, writtenPathsIn(stack, root), root)
    t.strictSame(flags, ['--file', `${root}/Dockerfile`])
  } finally {
    if (isRoot) process.seteuid?.(0)
    chmodSync(join(root, 'db[1]'), 0o700)
  }
  t.equal(readFileSync(`${root}/Dockerfile`, 'utf8'), 'FROM a\nCOPY . .')
  const rules = new IgnoreRules(readFileSync(`${root}/Dockerfile.dockerignore`, 'utf8'))
  const paths = ['tmp', 'db[1]/rows', 'media/private', 'media/public', 'db1']
  t.strictSame(
    paths.filter(path => rules.excludes(path)),
    paths.slice(0, 3),
  )
})

t.test('the record lists small directories by file, and large ones as a whole', async t => {
  const { write, read } = project(t, { build: '.' })
  for (let index = 0; index < 210; index++) write(`assets/${index}`)
  for (const name of 'abcd') write(`src/${name}`)
  const record = summaryOf(await read())
  t.equal(Object.keys(record.files).length, 5)
  write('assets/7', 'new')
  t.equal(changeSince(record, await read()), 'assets/ has changed')
  for (const name of 'abcd') write(`src/${name}`, 'new')
  const inputs = await read()
  t.equal(changeSince(record, inputs), 'assets/, src/a, src/b and 2 more have changed')
  t.equal(changeSince({ ...record, settings: {}, files: {} }, inputs), 'its inputs have changed')
})

t.test('the end of a large file counts', async t => {
  const { write, read } = project(t, { build: '.' })
  write('model', 'a'.repeat(2_500_000))
  const record = summaryOf(await read())
  write('model', 'b'.padStart(2_500_000, 'a'))
  t.equal(changeSince(record, await read()), 'model has changed')
})

t.test('a large file is read again only if it has been written to', async t => {
  const { root, stack, build, write } = project(t, { build: '.' })
  const context = {
    interrupt: new AbortController().signal,
    env: { XDG_CACHE_HOME: t.testdir() },
    clock: { now: () => Date.now() + 60_000 },
    readFileSync,
    writePrivateFile,
  } as unknown as CommandContext
  const read = async (): Promise<string> => {
    const reader = new InputReader(context, stack)
    const { digest } = await reader.read(build, new Map())
    await reader.saveCache()
    return digest
  }
  const writeDump = (letter: string): void => {
    write('dump', letter.repeat(20_000))
    utimesSync(join(root, 'dump'), 1, 1)
  }
  writeDump('a')
  const first = await read()
  const [cache = ''] = globSync(`${t.testdirName}/skein/*`)
  t.equal(await read(), first)
  writeFileSync(cache, readFileSync(cache, 'utf8').replace(/:"\w/, ':"x'))
  t.not(await read(), first, 'the stored digest is used')
  const stored = readFileSync(cache, 'utf8')
  writeFileSync(cache, 'damaged')
  t.equal(await read(), first)
  writeFileSync(cache, stored)
  const { ctimeMs } = statSync(join(root, 'dump'))
  while (statSync(join(root, 'dump')).ctimeMs === ctimeMs) writeDump('a')
  t.equal(await read(), first, 'but not after a write that keeps the size and the time')
})

t.test('an excluded directory is read only if an exception can apply below it', async t => {
  for (const [text, directory, isRead] of [
    ['node_modules\n*.md\n!README.md', 'node_modules', false],
    ['*\n!*.json\n!src/main', 'node_modules', false],
    ['*\n!src/main', 'src', true],
    ['*\n!*/package.json', 'api', true],
    ['*\n!*/package.json', 'api/lib', false],
    ['docs\n!**/*.md', 'docs/a', true],
    ['!docs/api\ndocs', 'docs', false],
  ] as const)
    t.equal(new IgnoreRules(text).mayIncludeBelow(directory), isRead, `${text} and ${directory}`)
})
