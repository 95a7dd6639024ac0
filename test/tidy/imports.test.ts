// Goal: imports between top-level modules go in one direction only.
// Method: check every import in every source file.
import t from 'tap'
import { readFileSync, readdirSync } from 'node:fs'
import { dirname, join, relative, resolve } from 'node:path'

const root = resolve(import.meta.dirname, '../..')
const MAY_IMPORT: Record<string, readonly string[]> = {
  packages: [],
  runtime: [],
  proto: ['runtime'],
  services: ['proto', 'runtime'],
  agent: ['services', 'proto', 'runtime'],
  manager: ['services', 'proto', 'runtime', 'raft-ts'],
  daemon: ['agent', 'manager', 'services', 'proto', 'runtime', 'raft-ts'],
  cli: ['services', 'proto', 'runtime'],
  web: ['services', 'proto', 'runtime'],
}

export function sourcesOf(room: string): string[] {
  return readdirSync(join(root, room), { recursive: true, encoding: 'utf8' })
    .filter(file => /\.tsx?$/.test(file) && !/(^|\/)(node_modules|gen|dist|test)\//.test(file))
    .map(file => join(root, room, file))
}

for (const [room, allowed] of Object.entries(MAY_IMPORT)) {
  t.test(`${room} imports only ${allowed.join(', ') || 'itself'}`, async t => {
    const files = sourcesOf(room)
    const forbidden: string[] = []
    for (const path of files) {
      for (const [, specifier = ''] of readFileSync(path, 'utf8').matchAll(
        /(?:from|import)\s*\(?\s*'([^']+)'/g,
      )) {
        const target = specifier.startsWith('.')
          ? (relative(root, resolve(dirname(path), specifier)).split('/')[0] ?? '')
          : specifier.replace(/^raft-ts\/.*/, 'raft-ts')
        if (target === room || !(target in MAY_IMPORT || target === 'raft-ts')) continue
        if (!allowed.includes(target))
          forbidden.push(`${relative(root, path)} imports ${specifier}`)
      }
    }
    t.ok(files.length > 0, 'the module has source files')
    t.same(forbidden, [])
  })
}

/**
 * Matches imports that are not type-only, and captures the imported names and the module specifier.
 */
const LOADS = /^(?:import|export) (?!type )(?:([\w\s{},*]+) from )?'([^']+)'|\bimport\('([^']+)'/gm

/**
 * Returns any code that cannot run in a browser, searching `entries` and all the modules that they
 * import.
 */
function unfitForBrowsers(entries: readonly string[]): string[] {
  const reached = new Set(entries)
  const found: string[] = []
  for (const path of reached) {
    const file = relative(root, path)
    const source = readFileSync(path, 'utf8')
    const [global] = /\b(Buffer|process)\.\w+|\bsetImmediate\(/.exec(source) ?? []
    if (global) found.push(`${file} uses ${global}`)
    for (const [, names = '', named, lazy = ''] of source.matchAll(LOADS)) {
      const specifier = named ?? lazy
      const target = resolve(dirname(path), specifier)
      if (!specifier.startsWith('.')) {
        // Console code may import any package.
        if (!file.startsWith('web/') || /^(node:|@grpc|protobufjs)/.test(specifier))
          found.push(`${file} loads ${specifier}`)
      } else if (target === join(root, 'proto/index.ts')) {
        // In the console build, web/vite.config.ts replaces the v1 module with one that contains
        // only its enums.
        if (/\bv1\b|\*/.test(names)) found.push(`${file} loads v1`)
      } else if (/\.tsx?$/.test(target)) reached.add(target)
    }
  }
  return found
}

t.test('the console imports neither Node.js modules nor codecs, even transitively', async t => {
  t.same(unfitForBrowsers(sourcesOf('web').filter(path => !path.endsWith('vite.config.ts'))), [])
  const unfit = unfitForBrowsers([join(root, 'services/backup/volume-policy.ts')])
  t.ok(unfit.includes('services/backup/volume-policy.ts loads v1'))
  t.ok(unfit.includes('proto/codec.ts loads protobufjs/minimal.js'), 'imports are followed')
})

/**
 * A layer may import only the layers listed before it. The files directly in manager/ wire the
 * layers together.
 */
const MANAGER_LAYERS = [
  'metrics',
  'state',
  'gate',
  'controller',
  'allocator',
  'revisions',
  'routes',
  'nodes',
  'images',
  'access',
  'data',
  'scheduler',
  'relocation',
  'workloads',
  'certificates',
  'alerts',
  'cluster-backup',
  'git',
  'drill',
  'upgrade',
  'api',
]

/** Maps each direct subdirectory of a directory to the sibling directories that it imports. */
function importsBetweenFolders(directory: string): Map<string, Set<string>> {
  const base = join(root, directory)
  const imported = new Map<string, Set<string>>()
  for (const path of sourcesOf(directory)) {
    const [folder = '', below] = relative(base, path).split('/')
    if (below === undefined) continue
    const others = imported.get(folder) ?? new Set()
    imported.set(folder, others)
    for (const [, specifier = ''] of readFileSync(path, 'utf8').matchAll(/from '(\.[^']+)'/g)) {
      const [other = '', file] = relative(base, resolve(dirname(path), specifier)).split('/')
      if (other !== folder && other !== '..' && file !== undefined) others.add(other)
    }
  }
  return imported
}

/**
 * Repeatedly removes graph nodes that have no outgoing edges. Only the import cycles, and the nodes
 * that import them, remain.
 */
function inCycles(graph: ReadonlyMap<string, Iterable<string>>): string[] {
  const left = new Map(graph)
  for (let before = 0; before !== left.size;) {
    before = left.size
    for (const [name, targets] of left)
      if (![...targets].some(target => left.has(target))) left.delete(name)
  }
  return [...left.keys()]
}

t.test('a layer of the manager imports only lower layers', async t => {
  const imported = importsBetweenFolders('manager')
  t.same([...imported.keys()].toSorted(), MANAGER_LAYERS.toSorted())
  t.ok(imported.get('api')?.has('workloads'))
  const upward = [...imported].flatMap(([layer, others]) =>
    [...others]
      .filter(other => MANAGER_LAYERS.indexOf(other) > MANAGER_LAYERS.indexOf(layer))
      .map(other => `${layer} imports ${other}`),
  )
  t.same(upward, [])
})

t.test('the folders within a layer form no cycle', async t => {
  for (const layer of ['state', 'nodes', 'data', 'relocation', 'workloads', 'workloads/stack']) {
    const imported = importsBetweenFolders(`manager/${layer}`)
    t.ok(imported.size > 1)
    t.same(inCycles(imported), [], layer)
  }
})

/** Maps each file to the files that it imports, including type-only and dynamic imports. */
function importsBetweenFiles(files: readonly string[]): Map<string, string[]> {
  return new Map(
    files.map(path => [
      relative(root, path),
      [...readFileSync(path, 'utf8').matchAll(/(?:from |import\()'(\.[^']+)'/g)].map(
        ([, specifier = '']) => relative(root, resolve(dirname(path), specifier)),
      ),
    ]),
  )
}

t.test("the console's files and folders form no cycle", async t => {
  const files = importsBetweenFiles(sourcesOf('web'))
  t.ok(files.get('web/parts/time.tsx')?.includes('web/model/time.ts'))
  t.same(inCycles(files), [])
  t.same(inCycles(importsBetweenFolders('web')), [])
  const cycle = new Map(files).set('web/model/time.ts', ['web/parts/time.tsx'])
  t.ok(inCycles(cycle).includes('web/model/time.ts'), 'a cycle is detected')
})

t.test('only manager/state/etcd imports the etcd3 package', async t => {
  const users = Object.keys(MAY_IMPORT)
    .flatMap(sourcesOf)
    .filter(path => /(?:from|import)\s*\(?\s*'etcd3/.test(readFileSync(path, 'utf8')))
    .map(path => relative(root, path))
  t.same(users, ['manager/state/etcd/client.ts'])
})

/**
 * Matches uses of gRPC library internals: a deep import, a member name with an underscore, the
 * experimental API, or a private field.
 */
const GRPC_INTERNALS = new RegExp(
  [
    '@grpc/grpc-js/',
    String.raw`\._[a-z]\w+\(|override _[a-z]|\['_[a-z]`,
    String.raw`extends (?:grpc\.)?\w+Credentials|\bexperimental\b[.,]`,
    String.raw`\bstream\?: |\.nextCall\b|\bcall as (?:unknown as \{|\{ readonly)|\bstreamOf\b`,
  ].join('|'),
)

t.test('only proto/grpc-internals uses the internals of grpc-js', async t => {
  const users = Object.keys(MAY_IMPORT)
    .flatMap(sourcesOf)
    .filter(path => {
      const text = readFileSync(path, 'utf8')
      return /@grpc\/grpc-js|grpc-internals|node:http2/.test(text) && GRPC_INTERNALS.test(text)
    })
    .map(path => relative(root, dirname(path)))
  t.same([...new Set(users)], ['proto/grpc-internals'])
})

t.test('the raft-ts core imports no Node.js modules', async t => {
  const core = sourcesOf('packages/raft-ts/src/core')
  t.ok(core.length > 0)
  for (const path of core) t.notMatch(readFileSync(path, 'utf8'), /'node:/, relative(root, path))
})

t.test('no production code imports raft-ts/testing', async t => {
  const users = Object.keys(MAY_IMPORT)
    .flatMap(sourcesOf)
    .filter(path => /'raft-ts\/testing'/.test(readFileSync(path, 'utf8')))
  t.same(users, [])
})

t.test('there are no import cycles, even through type-only imports', async t => {
  const targetsOf = (path: string): string[] =>
    [...readFileSync(path, 'utf8').matchAll(/^(?:import|export|\}) .*from '(\.[^']+)'/gm)].map(
      ([, specifier = '']) => resolve(dirname(path), specifier),
    )
  const files = Object.keys(MAY_IMPORT).flatMap(sourcesOf)
  const left = inCycles(new Map(files.map(path => [path, targetsOf(path)])))
  t.ok(files.length > 500)
  t.same(
    left.map(path => relative(root, path)),
    [],
    'files of a cycle, and those that import them',
  )
})
