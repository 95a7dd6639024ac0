// Goal: at startup, a daemon loads only the modules that every worker needs, because loaded modules
// stay in memory.
// Method: follow the static imports of the daemon's entry point.
import { resolve } from 'node:path'
import { build } from 'esbuild'
import t from 'tap'

const ROOT = resolve(import.meta.dirname, '../..')
const LATER: Readonly<Record<string, RegExp>> = {
  'the control loops of managers': /^manager\/(workloads|api)\//,
  'the console': /^daemon\/api\/console\/|node_modules\/ws\//,
  'the routes of the Docker API': /^daemon\/api\/docker\/(routes|containers\/routes)\.ts$/,
  'compose files': /^services\/compose\/(file|merge)\/|node_modules\/yaml\//,
  'X.509 and OIDC': /node_modules\/(@peculiar|openid-client)\//,
}

t.test('a worker does not load manager-only modules', async t => {
  const { metafile } = await build({
    absWorkingDir: ROOT,
    entryPoints: ['daemon/main.ts'],
    bundle: true,
    write: false,
    outdir: 'dist',
    splitting: true,
    format: 'esm',
    platform: 'node',
    conditions: ['development'],
    external: ['etcd3', 'ssh2'],
    metafile: true,
  })
  const loaded = new Set(['daemon/main.ts'])
  for (const path of loaded)
    for (const { path: next, kind, external } of metafile.inputs[path]?.imports ?? [])
      if (kind !== 'dynamic-import' && external !== true) loaded.add(next)
  t.ok(loaded.has('agent/agent.ts'))
  for (const [what, pattern] of Object.entries(LATER))
    t.same(
      [...loaded].filter(path => pattern.test(path)),
      [],
      what,
    )
})
