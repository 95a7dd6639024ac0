// Cases in which a node's session is at risk: its link to the leader is cut, or a clone claims it.
import { cpSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import type { Host } from '../../lab/lab.ts'
import { type Cluster, until } from '../../support/cluster.ts'

export async function sessionCases(t: Test, cluster: Cluster): Promise<void> {
  const { lab } = cluster
  const leader = await until(
    () => cluster.leader(),
    10_000,
    () => 'there is no leader',
  )
  const [relay, sick] = lab.hosts.filter(({ name }) => name !== leader.name) as [Host, Host]
  const inspect = (): Promise<string> =>
    cluster.run(leader, 'node', 'inspect', '--pretty', sick.name)
  const shows = (pattern: RegExp, isShown = true): Promise<boolean> =>
    until(async () => pattern.test(await inspect()) === isShown, 10_000, inspect)
  const events = (since: string): Promise<string> =>
    cluster.run(
      leader,
      'events',
      '--since',
      since,
      '--until',
      new Date().toISOString(),
      '--filter',
      'type=node',
    )
  const containers = (): Promise<string> => sick.docker('ps', '-q', '--filter', 'name=pinned')
  await cluster.run(
    leader,
    'service',
    'create',
    '--name',
    'pinned',
    '--constraint',
    `node.hostname==${sick.name}`,
    '--stop-grace-period',
    '1s',
    'skein/tools:1',
    'sh',
    '-c',
    'echo started; exec sleep 100000',
  )
  const container = await containers()

  await t.test(
    'a node that is cut off from the leader connects through another manager',
    async t => {
      const since = new Date().toISOString()
      await lab.partition(sick.name, leader.name)
      try {
        await shows(new RegExp(`connected through manager ${relay.name}`))
        t.match(await inspect(), new RegExp(`Address:\\s+${sick.address}\\n`))
        t.match(await cluster.run(leader, 'service', 'logs', 'pinned'), /started/)
        t.match(
          await cluster.run(sick, 'service', 'scale', '--detach', 'pinned=1'),
          /pinned/,
          'commands work on the node',
        )
      } finally {
        await lab.heal()
      }
      await shows(/connected through/, false)
      t.notMatch(await events(since), /\bdown\b/)
      t.equal(await containers(), container)
    },
  )

  await t.test('a clone is rejected and reported, and the original is left alone', async t => {
    const since = new Date().toISOString()
    const clone = lab.client
    const copy = join(clone.dir, 'skein')
    // The daemon is suspended so that the copy is consistent, like a snapshot of the disk.
    process.kill(cluster.daemonPid(sick), 'SIGSTOP')
    try {
      cpSync(join(sick.dir, 'skein'), copy, { recursive: true })
    } finally {
      process.kill(cluster.daemonPid(sick), 'SIGCONT')
    }
    await cluster.startDaemon(clone)
    try {
      await shows(new RegExp(`a clone of this node is running at ${clone.address}`))
      t.match(
        await cluster.run(leader, 'node', 'ls'),
        new RegExp(`${sick.name} +Ready \\(cloned\\)`),
      )
      t.match(await events(since), /clone/)
      t.match(
        await cluster.run(clone, 'swarm', 'info'),
        /this host is a clone of node.*swarm leave/,
      )
      t.match((await clone.exec(cluster.command('doctor'))).stdout, /fault +identity/)
      await cluster.run(clone, 'swarm', 'leave')
    } finally {
      await cluster.stopDaemon(clone)
      rmSync(copy, { recursive: true })
    }
    const original = await inspect()
    t.match(original, /State:\s+Ready/)
    t.match(original, new RegExp(`Address:\\s+${sick.address}:2377\\s+Raft Status:\\s+Reachable`))
    t.notMatch(await events(since), /\b(down|demote)\b/)
    t.equal(await containers(), container)
  })

  await cluster.run(leader, 'service', 'rm', 'pinned')
}
