// Goal: a drain lets a task on the host's network finish the request that it is serving.
// Method: a server that exits on SIGTERM, and a request that outlasts the minimum drain wait.
import t from 'tap'
import { until } from '../support/cluster.ts'
import { clusterFor } from '../support/e2e.ts'

const SERVER = `mkdir -p /www/cgi-bin && cd /www/cgi-bin
printf '#!/bin/sh\\ntouch /tmp/open; until [ -e /tmp/go ]; do sleep 1; done; sleep 5; echo; echo done' >slow
chmod +x slow && exec httpd -f -p 8099 -h /www`

t.setTimeout(300_000)

t.test('an open request is answered', { timeout: 300_000 }, async t => {
  const cluster = await clusterFor(t, 'hostdrain', { hosts: 2, managers: 1 })
  const h1 = cluster.firstHost()
  const create = 'service create --name web --mode global --init --network host skein/tools:1 sh -c'
  await cluster.run(h1, ...create.split(' '), SERVER)
  const id = await h1.docker('ps', '-q')

  const url = `http://${h1.address}:8099/cgi-bin/slow`
  const response = cluster.lab.host('hx').exec(['busybox', 'wget', '-Y', 'off', '-qO-', url])
  await until(
    async () => (await h1.docker('exec', id, 'ls', '/tmp')).includes('open'),
    30_000,
    () => 'the request did not arrive',
  )
  await cluster.run(h1, 'node', 'update', '--availability', 'drain', 'h1')
  await h1.docker('exec', id, 'touch', '/tmp/go')
  t.match(await response, { code: 0, stdout: /done/ })
})
