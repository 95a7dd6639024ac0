// Goal: the page on clustered applications works as typed.
// Method: follows the page with Debian's etcd, on one manager and four workers. The host of etcd3
// loses power where the page says so.
import { resolve } from 'node:path'
import t from 'tap'
import { subnetOf } from '../../support/e2e.ts'
import { followPage } from '../../support/walkthrough/follow.ts'
import { Terminal } from '../../support/walkthrough/terminal.ts'
import { LabStack, LIMIT_MS } from '../clustered/stack.ts'

const DEPLOY = resolve(import.meta.dirname, '../../../deploy')

t.setTimeout(LIMIT_MS)

t.test('etcd is maintained as the manual describes', { timeout: LIMIT_MS }, async t => {
  const stack = await LabStack.up(t, 'clustered', 'kv', { hosts: 5, managers: 1, encrypted: true })
  const h1 = stack.cluster.firstHost()
  // The reader's host must survive, so it runs no member.
  await stack.skein('node update --availability pause h1')
  const terminal = new Terminal(
    script => h1.exec(['bash', '-c', script], { timeoutMs: 300_000 }),
    `export PATH=${DEPLOY}:$PATH; cd /srv`,
  )
  await followPage(t, 'docs/how-to/run-a-clustered-application.md', {
    subnet: subnetOf('clustered'),
    terminals: { h1: terminal },
    adapt: text => text.replace(/quay\.io\S+/, 'etcd:3.5'),
    events: {
      'the host of etcd3 dies': async () => {
        const hosts = (await stack.untilHealthy(3)).map(({ host }) => host)
        const [, , host] = hosts
        if (!host || new Set(hosts).size < 3) throw new Error('two members share a host')
        await host.kill()
        await stack.untilNode(host, 'Down')
      },
    },
  }).catch(async error => {
    // The page's own output does not show why a member fails to join.
    for (const command of ['service ps', 'why']) {
      const { stdout, stderr } = await stack.cluster.skein(h1, ...command.split(' '), 'kv_etcd3')
      t.comment(stdout + stderr)
    }
    throw error
  })
})
