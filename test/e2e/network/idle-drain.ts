// Replaces tasks that have the default drain wait, while clients keep sending requests.
import { readFileSync } from 'node:fs'
import type { Test } from 'tap'
import { until } from '../../support/cluster.ts'
import { type NetworkFixture, WAIT_MS } from './fixture.ts'

const ALL_OK = /^(200\s*)+$/
const GET = `get() { curl -s -m 20 -o /dev/null -w '%{http_code}\\n' "$@"; }`
/** Uses a task's own address a while after looking it up. */
const CACHING_CLIENT = `at=$(curl -s -o /dev/null -w '%{remote_ip}' tasks.brief); sleep 0.6; get $at`

export async function checkIdleDrain(t: Test, fixture: NetworkFixture): Promise<void> {
  const { cluster, h1, h3, inside, service } = fixture
  t.teardown(() => cluster.run(h1, 'service', 'rm', 'brief'))
  const access = '--network red --publish 8082:80 --route brief.test:80,tls=off'
  const update = '--update-order start-first --update-monitor 200ms --stop-signal SIGKILL'
  await service('brief', `--replicas 2 ${access} ${update}`, 'web 80')
  const shell = (script: string) => inside(h3, 'both', 'sh', '-c', `${GET}; ${script}`)
  const balanced = ['get brief', `get ${h1.address}:8082`, `get -H Host:brief.test ${h1.address}`]
  await until(
    async () => ALL_OK.test((await shell(balanced.join('; '))).text),
    WAIT_MS,
    () => 'the service is not reachable through its virtual IP, port and route',
  )
  for (const [round, requests] of [balanced, [CACHING_CLIENT]].entries()) {
    const clients = requests.map(request =>
      shell(`until [ -e /done${round} ]; do ${request}; sleep 0.05; done`),
    )
    try {
      await cluster.run(h1, 'service', 'update', '--force', 'brief')
    } finally {
      await shell(`touch /done${round}`)
    }
    for (const { text } of await Promise.all(clients)) t.match(text, ALL_OK)
  }
  const logs = cluster.lab.hosts.map(host => readFileSync(cluster.logFile(host), 'utf8')).join('')
  const early = logs.split('\n').filter(line => line.includes('ending its drain wait'))
  t.match(early.join(), 'brief', 'an idle task stops early')
}
