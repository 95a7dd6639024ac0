// Goal: a sole replica whose new image damages its data and exits serves again without any command,
// and has every write that it acknowledged.
// Method: one real host. Clients store numbered records through the proxy during the whole release.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { until } from '../../support/cluster.ts'
import { clusterFor } from '../../support/e2e.ts'

const CLIENTS = 3

const PAGE = `#!/bin/sh
set -e
[ -z "$QUERY_STRING" ] || echo "$QUERY_STRING" >>/data/records
printf 'Content-Type: text/plain\\r\\n\\r\\n'
if [ -n "$QUERY_STRING" ]; then echo stored; else echo "version $VERSION"; cat /data/records; fi`

const START = `if [ $VERSION = 2 ]; then echo damaged >/data/records; sleep 1; exit 1; fi
mkdir -p /www/cgi-bin; cd /www; printf %s "$PAGE" >cgi-bin/page; chmod +x cgi-bin/page
touch /data/records; exec httpd -f -p 80`

/** Keeps Compose from interpolating the shell's variables. */
const escaped = (script: string): string => script.replaceAll('$', () => '$$')

const composeFile = (version: number) => ({
  name: 'notes',
  'x-skein': { checkpoint: true },
  services: {
    app: {
      image: `skein/tools:${version}`,
      init: true,
      command: ['sh', '-c', escaped(START)],
      environment: { PAGE: escaped(PAGE) },
      volumes: ['data:/data'],
      healthcheck: { test: 'netstat -ltn | grep -q :80', interval: '1s', start_period: '60s' },
      'x-skein': { routes: ['notes.test:80,tls=off'] },
    },
  },
  volumes: { data: {} },
})

t.setTimeout(300_000)

t.test('a failed release loses no acknowledged write', { timeout: 300_000 }, async t => {
  const cluster = await clusterFor(t, 'autorestore', { hosts: 1, managers: 1 })
  const h1 = cluster.firstHost()
  const file = join(t.testdir(), 'compose.yml')
  const deploy = (version: number) => {
    writeFileSync(file, JSON.stringify(composeFile(version)))
    return cluster.skein(h1, 'deploy', file)
  }
  const get = async (query = '') => {
    const wget = 'timeout 5 busybox wget -Y off -qO- --header Host:notes.test'.split(' ')
    return (await h1.exec([...wget, `http://${h1.address}/cgi-bin/page?${query}`])).stdout
  }
  t.equal((await deploy(1)).code, 0)

  const acknowledged: string[] = []
  const done = new AbortController()
  t.teardown(() => done.abort())
  let count = 0
  const clients = Array.from({ length: CLIENTS }, async () => {
    while (!done.signal.aborted) {
      const record = `record-${count++}`
      if ((await get(record)).trim() === 'stored') acknowledged.push(record)
    }
  })
  const moreWrites = (wanted = acknowledged.length + 20) =>
    until(
      async () => acknowledged.length >= wanted,
      30_000,
      () => `only ${acknowledged.length} of ${count} writes were acknowledged`,
    )
  await moreWrites()

  const { code, stdout, stderr } = await deploy(2)
  t.comment(stdout + stderr)
  t.not(code, 0, 'the deploy fails')
  t.match(stdout + stderr, /service revision 1 is serving again on its restored data/)
  await moreWrites()
  done.abort()
  await Promise.all(clients)

  const [version, ...records] = (await get()).trim().split('\n')
  t.comment(`${acknowledged.length} of ${count} writes were acknowledged`)
  t.equal(version, 'version 1')
  t.notOk(records.includes('damaged'))
  t.same(
    acknowledged.filter(record => !records.includes(record)),
    [],
    'every acknowledged write is there',
  )

  const list = ['stack', 'checkpoints', 'notes', '--format', '{{.Cause}} {{.ID}}']
  const [, id = ''] = /set aside (\w+)/.exec((await cluster.skein(h1, ...list)).stdout) ?? []
  await cluster.run(h1, 'stack', 'checkpoint', '--remove', id, '--yes', 'notes')
  t.match(
    (await cluster.skein(h1, ...list)).stdout,
    /^deploy \w+\n$/,
    'the damaged data is removed',
  )
})
