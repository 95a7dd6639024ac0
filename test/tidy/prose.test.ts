// Goal: rewording one of Skein's messages cannot change behaviour, because the code branches only
// on codes, reasons and fields (docs/decisions/0013).
// Method: search the syntax trees of all source files for code that matches on English text, and
// compare the files found with the list of exceptions.
import { readFileSync, readdirSync } from 'node:fs'
import { join, resolve } from 'node:path'
import t from 'tap'
import { proseMatchLines } from './prose-matches.ts'

const root = resolve(import.meta.dirname, '../..')
const SOURCES = ['agent', 'cli', 'daemon', 'manager', 'proto', 'runtime', 'services', 'web']

/**
 * Files and directories whose code is allowed to match on English text, grouped by the origin of
 * that text.
 */
const EXCEPTIONS = {
  'the previous release': ['services/events/released-messages.ts'],
  "users' programs": ['services/logs/crash-output.ts'],
  'the engine or a registry': [
    'agent/disk/engine-storage.ts',
    'agent/disk/mentions.ts',
    'agent/executor/docker/create.ts',
    'agent/executor/docker/engine.ts',
    'agent/executor/docker/failure.ts',
    'agent/executor/docker/health.ts',
    'agent/network/engine-network.ts',
    'cli/registry-auth.ts',
    'daemon/api/docker/images/tags.ts',
    'daemon/api/docker/system/info.ts',
    'services/docker/images/named-copy.ts',
    'manager/nodes/engines/registry.ts',
    'services/docker/images/rate-limits.ts',
    'services/task/error.ts',
  ],
  'the kernel': ['agent/memory/kill-log.ts'],
  'tools of the host': [
    'agent/executor/open-requests.ts',
    'agent/network/container-routes.ts',
    'agent/network/containers/namespace.ts',
    'agent/network/doctor/ping.ts',
    'agent/network/doctor/wire.ts',
    'agent/network/host-firewall/',
    'agent/network/kernel/apply.ts',
    'agent/network/nft/',
    'agent/proxy/haproxy/socket/',
    'agent/tools/persistent-commands.ts',
    'agent/volumes/local-copy/tools.ts',
    'agent/volumes/restic/',
    'agent/volumes/rsync.ts',
    'cli/git-deploy/checkout.ts',
    'cli/stack/program-output.ts',
    'cli/stack/sops.ts',
    'daemon/git/workspace.ts',
    'daemon/git/remote.ts',
    'daemon/proxy/binary.ts',
    'daemon/proxy/failure.ts',
  ],
  'Node.js, a library or another server': [
    'agent/identity/join.ts',
    'agent/volumes/seed/apply.ts',
    'cli/main.ts',
    'cli/run.ts',
    'cli/stack/seed/walk.ts',
    'daemon/alerts/send.ts',
    'daemon/api/https/oidc-client.ts',
    'manager/git/commit-status.ts',
    'manager/state/etcd/errors.ts',
    'proto/call.ts',
    'services/compose/file/lenient-yaml.ts',
    'services/schedule/cron.ts',
  ],
  "the output of users' programs": ['web/model/missing-variables.ts'],
  'the position before a message, `file:line:column: path: `': ['cli/stack/warnings.ts'],
}

// Parsing every source file takes a long time on a busy machine.
t.setTimeout(120_000)

t.test("no source matches Skein's own messages", { timeout: 120_000 }, async t => {
  const found = SOURCES.flatMap(folder =>
    readdirSync(join(root, folder), { recursive: true, encoding: 'utf8' })
      .filter(file => /\.tsx?$/.test(file) && !/(^|\/)(gen|dist|node_modules)\//.test(file))
      .map(file => join(folder, file)),
  ).flatMap(file =>
    proseMatchLines(file, readFileSync(join(root, file), 'utf8')).map(line => `${file}:${line}`),
  )
  const allowed = Object.values(EXCEPTIONS).flat()
  t.same(
    found.filter(place => !allowed.some(path => place.startsWith(path))),
    [],
  )
  const unused = allowed.filter(path => !found.some(place => place.startsWith(path)))
  t.same(unused, [], 'every exception is needed')
})

t.test('the search distinguishes text from codes', async t => {
  const matches = (code: string): boolean => proseMatchLines('a.ts', code).length > 0
  for (const code of [
    'const A = /^update (completed|in progress)$/',
    '/gone/.test(task.status?.error ?? "")',
    'error.message.startsWith(PREFIX)',
    'messageOf(thrown).includes("gone")',
    'status?.message === "starting"',
    'line.includes("runs with --profile")',
  ])
    t.ok(matches(code), code)
  for (const code of [
    'error.reason === "busy"',
    'status.error !== ""',
    'message.split("\\n")',
    'message.includes(task.id)',
    'path.startsWith("/api/")',
  ])
    t.notOk(matches(code), code)
})
