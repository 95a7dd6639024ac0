// Goal: the how-to page on deploying each push works as typed.
// Method: one manager follows the page. The lab's client host is the laptop, and runs Gitea. The
// link polls only once an hour, so each deploy is started by a webhook.
import { appendFileSync, mkdirSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { Gitea } from '../../lab/gitea.ts'
import { FROM_BUSYBOX } from '../../lab/images.ts'
import type { Host } from '../../lab/lab.ts'
import { until } from '../../support/cluster.ts'
import { clusterFor, subnetOf } from '../../support/e2e.ts'
import { followPage } from '../../support/walkthrough/follow.ts'
import { Terminal } from '../../support/walkthrough/terminal.ts'
import { webhookIn } from '../../support/webhook.ts'

const SERVER = 'git.example.com'

const cluster = await clusterFor(t, 'git-how-to', { hosts: 1, encrypted: true })
const [h1, client] = [cluster.firstHost(), cluster.lab.client]
for (const host of [h1, client])
  appendFileSync(join(host.dir, 'etc/hosts'), `${client.address} ${SERVER}\n`)
const gitea = await Gitea.start(client, { name: SERVER, port: 443 })
const repository = await gitea.createRepository('shop')
h1.disk.write('/srv/token.txt', `${await gitea.createToken()}\n`)
const bin = join(h1.dir, 'bin')
mkdirSync(bin)
symlinkSync(cluster.command()[0] ?? '', join(bin, 'skein'))
/** Everything that the commands of the page have printed. */
let printed = ''

function terminalOn(host: Host, dir: string): Terminal {
  return new Terminal(async script => {
    const result = await host.exec(['bash', '-c', script], { timeoutMs: 240_000 })
    printed += result.stdout
    return result
  }, `cd ${dir}; export NODE_OPTIONS= GIT_SSL_CAINFO=${gitea.caFile} PATH=${bin}:$PATH`)
}

t.test('deploy on every push', async t => {
  const hasStatus = (expected: string) => async (): Promise<void> => {
    const commit = await repository.git('rev-parse', 'HEAD')
    const final = async (): Promise<string | false> => {
      const { status = 'pending' } = (await repository.statuses(commit)).at(-1) ?? {}
      return status !== 'pending' && status
    }
    t.equal(await until(final, 15_000, () => cluster.run(h1, 'git', 'ls')), expected)
  }
  await followPage(t, 'docs/how-to/deploy-from-git.md', {
    subnet: subnetOf('git-how-to'),
    terminals: { h1: terminalOn(h1, '/srv'), laptop: terminalOn(client, repository.dir) },
    adapt: text =>
      text
        .replace('FROM busybox', FROM_BUSYBOX)
        .replace('--status gitea', `$& --ca-file ${gitea.caFile} --every 1h`),
    events: {
      'add the webhook': () => repository.addWebhook(...webhookIn(printed, h1.address)),
      'the commit has the status success': hasStatus('success'),
      'the commit has the status failure': hasStatus('failure'),
    },
  })
})
