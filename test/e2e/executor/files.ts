// Tests secrets and configs in a container.
import { execFileSync } from 'node:child_process'
import type { IncomingMessage } from 'node:http'
import { buffer } from 'node:stream/consumers'
import t from 'tap'
import tar from 'tar-stream'
import { make } from '../../../proto/codec.ts'
import { MountType, TaskState, v1 } from '../../../proto/index.ts'
import { systemPrivateFiles } from '../../../runtime/private-files.ts'
import { agent, eventually, task } from './fixture.ts'
import { Registry } from 'prom-client'
import { EngineAdapter } from '../../../agent/executor/docker/adapter.ts'
import { Engine, head } from '../../../agent/executor/docker/engine.ts'
import { AgentMetrics } from '../../../agent/metrics.ts'
import { systemClock } from '../../../runtime/clock.ts'
import { containerName } from '../../../services/task/task.ts'

t.test('secrets and configs are files on a tmpfs, with owner, mode and templates', async t => {
  const secret = make(v1.Secret, { id: 'sec', spec: { data: Buffer.from('s3cret') } })
  const config = make(v1.Config, {
    id: 'cfg',
    spec: {
      data: Buffer.from('slot={{.Task.Slot}} key={{secret "key"}}'),
      templating: { name: 'golang' },
    },
  })
  const one = task({
    args: [
      'sh',
      '-c',
      // The engine does not preserve line order across stdout and stderr, so use only one stream.
      'exec 2>&1; stat -c "%u:%g %a" /run/secrets/key; cat /run/secrets/key /etc/app.conf; echo; cat /proc/mounts | grep /run/secrets/key; echo x > /run/secrets/key; sleep 100',
    ],
    secrets: [
      {
        secretId: 'sec',
        secretName: 'key',
        file: { name: 'key', uid: '1000', gid: '1001', mode: 0o400 },
      },
    ],
    configs: [{ configId: 'cfg', configName: 'conf', file: { name: '/etc/app.conf' } }],
  })
  agent.assign(one)
  await agent.until(one.id, TaskState.PREPARING)
  agent.apply({ secrets: [secret], configs: [config] })
  await agent.until(one.id, TaskState.RUNNING)
  const lines = await agent.readLog(one, { tail: -1, follow: true }, 4)
  t.equal(lines[0], '1000:1001 400')
  t.equal(lines[1], 's3cretslot=1 key=s3cret')
  t.match(lines[2], /tmpfs .*\bro\b/)
  t.match(lines[3], /[Rr]ead-only file system/)
  agent.assign({ ...one, desiredState: TaskState.SHUTDOWN })
  await agent.until(one.id, TaskState.SHUTDOWN)
  await eventually(
    async () => (await systemPrivateFiles.list(`${agent.runDir}/files`)).length === 0,
  )
  t.strictSame(await systemPrivateFiles.list(`${agent.runDir}/files`), [], 'wiped')
})

t.test(
  'uploaded directories support modes, symlinks, executables, nested mounts and writable copies',
  async t => {
    // Mount /run noexec, as systemd hosts do.
    execFileSync('mount', ['-o', 'remount,noexec', '/run'])
    t.teardown(() => execFileSync('mount', ['-o', 'remount,exec', '/run']))
    const script = make(v1.Config, {
      id: 'script',
      spec: { data: Buffer.from('#!/bin/sh\necho ran') },
    })
    const at = (name: string, mode: number, writable = false) => ({
      configId: 'script',
      configName: 'script',
      file: { name, mode, writable },
    })
    const checks = [
      'stat -c "%u:%g %a %F" /ro /ro/empty',
      'readlink /ro/start',
      '/ro/start',
      'touch /ro/new 2>/dev/null || echo read-only',
      'echo volume > /ro/data/db/file && cat /ro/data/db/file',
      'sed -i s/ran/changed/ /rw/run.sh && /rw/run.sh',
      'echo single > /etc/single && cat /etc/single',
    ]
    const one = task({
      args: ['sh', '-c', `exec 2>&1; ${checks.join('; ')}; sleep 100`],
      configs: [
        at('/ro/run.sh', 0o755),
        at('/rw/run.sh', 0o755, true),
        at('/etc/single', 0o644, true),
      ],
      mounts: [
        {
          type: MountType.TMPFS,
          target: '/ro',
          readOnly: true,
          entries: [
            { path: '.', mode: 0o755 },
            { path: 'empty', mode: 0o750, uid: 1000, gid: 1001 },
            { path: 'start', linkTarget: 'run.sh' },
          ],
        },
        { type: MountType.VOLUME, target: '/ro/data/db' },
        { type: MountType.TMPFS, target: '/rw', entries: [{ path: '.', mode: 0o755 }] },
      ],
    })
    agent.apply({ configs: [script] })
    agent.assign(one)
    await agent.until(one.id, TaskState.RUNNING)
    t.strictSame(await agent.readLog(one, { tail: -1, follow: true }, 8), [
      '0:0 755 directory',
      '1000:1001 750 directory',
      'run.sh',
      'ran',
      'read-only',
      'volume',
      'changed',
      'single',
    ])
    const metrics = new AgentMetrics(new Registry())
    const engine = new Engine(agent.docker, systemClock, metrics)
    const adapter = new EngineAdapter(engine, systemClock)
    for (const [path, target] of Object.entries({
      '/ro/start': '/ro/run.sh',
      '/ro': '',
      '/no': '',
    }))
      t.equal(await adapter.linkTarget(containerName(one), path), target)
    // This is how a move recognizes the inline files of a Compose container from 0.4.
    const pack = tar.pack()
    pack.entry({ name: 'inline' }, 'x')
    pack.finalize()
    await adapter.extract(containerName(one), { path: '/' }, await buffer(pack))
    for (const [path, isWritten] of Object.entries({ '/etc/single': true, '/inline': false })) {
      const request = head('stat', `/containers/${containerName(one)}/archive`, { query: { path } })
      const { headers } = (await engine.stream(request)).resume() as IncomingMessage
      const stat = atob(String(headers['x-docker-container-path-stat']))
      t.equal(/"mtime":"[^"]+\.\d/.test(stat), isWritten, `fractional seconds in ${stat}`)
    }
    agent.assign({ ...one, desiredState: TaskState.SHUTDOWN })
    await agent.until(one.id, TaskState.SHUTDOWN)
  },
)

t.test("a global service's next task finds what was written to a writable copy", async t => {
  agent.apply({ configs: [make(v1.Config, { id: 'seed', spec: { data: Buffer.from('0') } })] })
  const container = {
    args: [
      'sh',
      '-c',
      'printf x | tee -a /one /dir/a >/dev/null; echo $(cat /one /dir/a); sleep 100',
    ],
    stopGraceMs: 1,
    configs: ['/one', '/dir/a'].map(name => ({
      configId: 'seed',
      configName: 'seed',
      file: { name, mode: 0o644, writable: true },
    })),
    mounts: [{ type: MountType.TMPFS, target: '/dir', entries: [{ path: '.', mode: 0o755 }] }],
  }
  for (const expected of ['0x0x', '0xx0xx']) {
    const one = task(container, { slot: 0 })
    agent.assign(one)
    await agent.until(one.id, TaskState.RUNNING)
    t.strictSame(await agent.readLog(one, { tail: -1, follow: true }, 1), [expected])
    agent.assign({ ...one, desiredState: TaskState.SHUTDOWN })
    await agent.until(one.id, TaskState.SHUTDOWN)
  }
})
