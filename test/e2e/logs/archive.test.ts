// Goal: logs outlive their tasks, can be searched by stack, and stay private to their stack.
// Method: run the real CLI against a manager and a worker, as root and with a limited role.
import { existsSync, readdirSync } from 'node:fs'
import t from 'tap'
import type { Host } from '../../lab/lab.ts'
import { until } from '../../support/cluster.ts'
import { clusterFor } from '../../support/e2e.ts'
import { TeamClient } from '../access/team.ts'
import {
  IMAGE,
  archiveOf,
  keepsEveryLine,
  survivesKilledCopy,
  untilRemoved,
} from './numbered-lines.ts'

const cluster = await clusterFor(t, 'logs', { hosts: 2, managers: 1 })
const [h1, h2] = cluster.lab.hosts as readonly [Host, Host]
const skein = (...args: string[]): Promise<string> => cluster.run(h1, ...args)

t.test('every line survives', t => keepsEveryLine(t, cluster, { replicas: 2, updates: 2 }))

t.test('an agent that is killed during a copy loses nothing', t =>
  survivesKilledCopy(t, cluster, h2),
)

t.test('a role reads the archives of its own stack only, even if a name is reused', async t => {
  await skein(
    'role',
    'create',
    '--right=view',
    '--right=logs',
    '--right=deploy',
    '--stack=shop',
    'shop',
  )
  const team = new TeamClient(cluster, {
    token: await skein('token', 'create', '--role=shop', 'ci'),
  })
  const create = (text: string): string[] => [
    ...'service create --name shop_web --stop-signal SIGKILL --update-monitor 200ms'.split(' '),
    ...(text.includes('bank') ? ['--label', 'com.docker.stack.namespace=bank'] : []),
    IMAGE,
    'sh',
    '-c',
    `echo ${text}; echo other; exec sleep 1000`,
  ]
  const remove = async (): Promise<void> => {
    await skein('service', 'rm', 'shop_web')
    await untilRemoved([h1, h2], 'shop_web')
  }
  await skein(...create('Order 1 of the bank'))
  await remove()
  for (const args of [['shop_web'], ['bank'], ['--stack', 'bank'], ['count']])
    t.match(
      await team.skein('logs', ...args),
      { stdout: /^$/, stderr: /not found/ },
      args.join(' '),
    )

  // Without a stack label, the service belongs to the stack of the role that creates it.
  t.match(await team.skein(...create('Order 2 of the shop')), { code: 0 })
  const search = ['logs', '--raw', '--grep', 'ORDER', '--tail', '1']
  const own = { code: 0, stdout: /^Order 2 of the shop\n$/ }
  t.match(await team.skein(...search, 'shop_web'), own)
  await remove()
  for (const args of [['shop_web'], ['shop'], ['--stack', 'shop']])
    t.match(await team.skein(...search, ...args), own, args.join(' '))
  t.equal(await skein(...search, 'shop_web'), 'Order 1 of the bank\nOrder 2 of the shop')
  t.match(await team.skein('logs', '--since', '72h', 'shop'), {
    stderr: /Warning: the oldest retained line is from 20/,
  })
  const next = new TeamClient(cluster, {
    token: await skein('token', 'create', '--role=shop', 'next'),
  })
  t.match(await next.skein(...search, 'shop'), { stdout: /^$/, stderr: /not found/ }, 'a new team')
})

t.test(
  'a node that is down is reported, purges later, and deletes its archive when it leaves',
  async t => {
    await cluster.stopDaemon(h2)
    const { code, stderr } = await until(
      async () => {
        const result = await cluster.skein(h1, 'logs', '--strict', 'count')
        return result.stderr.includes('h2') && result
      },
      30_000,
      () => 'the stopped node is not reported',
    )
    t.equal(code, 8, stderr)
    const files = (): number =>
      readdirSync(archiveOf(h2)).filter(name => name.endsWith('.gz')).length
    const before = files()
    t.match(await cluster.skein(h1, 'stack', 'purge-logs', 'bulk'), {
      code: 0,
      stderr: /reconnect: h2/,
    })
    await cluster.startDaemon(h2)
    await until(
      async () => files() === before - 1,
      30_000,
      () => 'h2 has not applied the purge',
    )
    await cluster.run(h2, 'swarm', 'leave', '--force')
    t.notOk(existsSync(archiveOf(h2)))
  },
)
