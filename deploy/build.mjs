// Builds dist/: generates the protocol code, then bundles each program with its dependencies.
// Written in plain JavaScript because it runs before anything is built.
import './check-node.mjs'
import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { readFileSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { brotliCompressSync, constants, gzipSync } from 'node:zlib'
import { buildSync } from 'esbuild'

const root = resolve(import.meta.dirname, '..')
const bin = name => join(root, 'node_modules', '.bin', name)
const run = (name, ...args) => execFileSync(bin(name), args, { cwd: root, stdio: 'inherit' })

await import('../proto/generate.ts')
rmSync(join(root, 'dist'), { recursive: true, force: true })

// Packages that are excluded from the bundle. Dependencies import them only for features that Skein
// does not use.
const LEFT_OUT = ['ssh2', 'tar-fs', 'protobufjs', '@grpc/proto-loader', '@opentelemetry/api', 'kerberos']
const alias = {
  ...Object.fromEntries(LEFT_OUT.map(name => [name, join(root, 'deploy', 'left-out.cjs')])),
  // Keep the part of protobufjs that reads and writes the wire format.
  'protobufjs/minimal.js': join(root, 'node_modules', 'protobufjs', 'minimal.js'),
}

// A bundle loads in half the time of hundreds of separate files and omits unused code. Dynamic
// imports remain separate chunks, so an agent does not load the manager.
// Names are not minified, so that stack traces stay readable.
const optionsFor = (dir, entries) => ({
  entryPoints: entries.map(entry => join(root, dir, entry)),
  outdir: join(root, 'dist', dir),
  bundle: true,
  splitting: true,
  format: 'esm',
  platform: 'node',
  target: 'node26',
  minifyWhitespace: true,
  minifySyntax: true,
  legalComments: 'linked',
  conditions: ['development'],
  alias,
  // etcd3 cannot be bundled, because it reads a file from its package directory. Only managers
  // that store their state in etcd load it.
  external: ['etcd3'],
  // Define require() in the bundle, because CommonJS packages use it to load Node's built-in
  // modules.
  banner: {
    js: "import { createRequire } from 'node:module'; const require = createRequire(import.meta.url)",
  },
  logLevel: 'warning',
})
const bundle = (dir, entries, overrides = {}) =>
  buildSync({ ...optionsFor(dir, entries), ...overrides })

// Each bundle of the CLI is one CommonJS script, whose bytecode can be cached (cli/code-cache.ts).
// Its dynamic imports are still evaluated on demand. ES modules would also load every lazy part of
// the built-in modules that they import, such as the WebSocket client of node:http.
const script = entryNames => ({
  entryNames,
  format: 'cjs',
  splitting: false,
  // `long` compiles WebAssembly when it loads, and is not used (see proto/numbers.ts).
  alias: { ...alias, long: alias.protobufjs },
  supported: { 'dynamic-import': false },
  define: { 'import.meta.url': 'importMetaUrl' },
  banner: { js: "'use strict'; const importMetaUrl = require('node:url').pathToFileURL(__filename).href;" },
})
bundle('cli', ['launch.ts'], script('main'))
const { buildCliBundles } = await import('./cli-bundles.ts')
await buildCliBundles({ ...optionsFor('cli', ['main.ts']), ...script() })
writeFileSync(join(root, 'dist', 'cli', 'package.json'), '{ "type": "commonjs" }\n')
bundle('daemon', ['main.ts', 'repair.ts', 'doctor.ts', 'documents.ts', 'read-backup.ts', 'read-repository.ts'], {
  alias: { ...alias, 'node:http': join(root, 'deploy', 'node-http.cjs') },
})
bundle('daemon', ['copy-files.ts'], { ...script('copy-files'), outExtension: { '.js': '.cjs' } })
// Each program that outlives the daemon is one file, which the daemon can keep open or copy.
bundle('daemon', ['check-passwords.ts'], { splitting: false })
bundle('daemon', ['dns/standby.ts'], { ...script('dns-standby'), outExtension: { '.js': '.cjs' } })
bundle('daemon', ['relay/main.ts'], { ...script('port-relay'), outExtension: { '.js': '.cjs' } })

// Build the console and precompress its assets, so that they are not compressed on every request.
run('vite', 'build', 'web')
const assets = join(root, 'dist', 'web', 'assets')
for (const name of readdirSync(assets)) {
  const bytes = readFileSync(join(assets, name))
  const params = { [constants.BROTLI_PARAM_QUALITY]: 9 }
  writeFileSync(join(assets, `${name}.br`), brotliCompressSync(bytes, { params }))
  writeFileSync(join(assets, `${name}.gz`), gzipSync(bytes, { level: 9 }))
}

// The build ID is a digest of the code and of the files that install and start it, so it is the
// same for every architecture and package format. `skein upgrade` compares it.
const digest = createHash('sha256')
const inputs = ['dist', 'deploy/package', 'deploy/systemd'].flatMap(dir =>
  readdirSync(join(root, dir), { recursive: true }).map(file => join(dir, file)),
)
for (const file of [...inputs, 'deploy/skein', 'package.json'].toSorted((a, b) => (a < b ? -1 : 1)))
  if (statSync(join(root, file)).isFile())
    digest.update(`${file}\0`).update(readFileSync(join(root, file)))
const manifest = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'))
const build = digest.digest('hex').slice(0, 12)
writeFileSync(join(root, 'dist', 'package.json'), JSON.stringify({ ...manifest, build }, null, 2))
