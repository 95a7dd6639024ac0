// Goal: clocks, randomness, disk access and timers are always injected, so that a whole cluster can
// run in virtual time.
// Method: search all modules except runtime, daemon and cli for direct calls to those APIs.
import t from 'tap'
import { readFileSync, readdirSync } from 'node:fs'
import { join, relative, resolve } from 'node:path'

const root = resolve(import.meta.dirname, '../..')
const ROOMS = ['packages/raft-ts/src', 'proto', 'services', 'agent', 'manager']
const BANNED =
  /\b(Date\.now|new Date\(\)|Math\.random|setTimeout|setInterval|setImmediate|performance\.now)\b|'node:(fs|fs\/promises|timers|timers\/promises)'/

/**
 * Files that are exempt from this check. Each either implements one of the injected dependencies or
 * runs only at build time.
 */
const EDGES = new Set([
  'agent/tools/persistent-process.ts',
  'agent/tools/wake.ts',
  'packages/raft-ts/src/node-fs.ts',
  'packages/raft-ts/src/tcp/system-clock.ts',
  'proto/generate.ts',
])

for (const room of ROOMS) {
  t.test(`${room} uses only injected clocks and randomness`, async t => {
    const found: string[] = []
    const files = readdirSync(join(root, room), { recursive: true, encoding: 'utf8' }).filter(
      file => file.endsWith('.ts') && !/(^|\/)(gen|dist|node_modules)\//.test(file),
    )
    for (const file of files) {
      const name = relative(root, join(root, room, file))
      if (EDGES.has(name)) continue
      const lines = readFileSync(join(root, room, file), 'utf8').split('\n')
      for (const [index, line] of lines.entries()) {
        const code = line.replace(/\/\/.*$|^\s*\*.*$|\/\*.*\*\//, '')
        if (BANNED.test(code)) found.push(`${name}:${index + 1}: ${line.trim()}`)
      }
    }
    t.ok(files.length > 0)
    t.same(found, [])
  })
}

/**
 * Methods of Date whose results depend on the host's time zone, and change with daylight saving.
 */
const LOCAL_TIME =
  /\.(get|set)(FullYear|Month|Date|Day|Hours|Minutes|Seconds|TimezoneOffset)\(|\.toLocale\w*String\(|\bIntl\.DateTimeFormat\b/

t.test('only the timestamps in progress output use local time', async t => {
  const found = ['runtime', 'daemon', 'cli', ...ROOMS].flatMap(room =>
    readdirSync(join(root, room), { recursive: true, encoding: 'utf8' })
      .filter(file => file.endsWith('.ts') && !/(^|\/)(gen|dist|node_modules)\//.test(file))
      .map(file => join(room, file))
      .filter(file => LOCAL_TIME.test(readFileSync(join(root, file), 'utf8'))),
  )
  t.same(found, ['cli/output/ago.ts'], 'daylight saving time affects nothing else')
})
