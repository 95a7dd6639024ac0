// Goal: the page on leaving Skein works as typed, and Compose finds all data that the stack wrote.
// Method: a stack on two hosts writes to every kind of storage. After the page's moves and export,
// the daemons stop, and Compose 5 runs the project. A remote client exports the stopped stack too.
import { join, resolve } from 'node:path'
import t from 'tap'
import { condaPackage } from '../../lab/conda.ts'
import type { Host } from '../../lab/lab.ts'
import { clusterFor, subnetOf } from '../../support/e2e.ts'
import { followPage } from '../../support/walkthrough/follow.ts'
import { Terminal } from '../../support/walkthrough/terminal.ts'

const LIMIT_MS = 600_000
const DEPLOY = resolve(import.meta.dirname, '../../../deploy')
/** More files than configs can hold, so that they become a bundle. */
const PAGES = 120

const DOCKERFILE = `FROM skein/tools:1
COPY index.cgi /www/cgi-bin/
VOLUME /state
STOPSIGNAL SIGKILL
CMD ["httpd", "-f", "-h", "/www"]
`
const CGI = `#!/bin/sh
printf 'Content-Type: text/plain\\r\\n\\r\\n'
wget -qO- http://shop_db/orders
`
const COMPOSE = `name: shop
services:
  web:
    build: .
    ports: ["8080:80"]
    deploy: { replicas: 2 }
    tmpfs: [/state]
    environment: { PRICE: "$$5 {{.Service.Name}}" }
    volumes: ["./site:/www/site:ro", "./conf:/conf:ro"]
    configs: [{ source: motd, target: /www/site/motd }]
    depends_on: [db]
  db:
    image: skein/tools:1
    command: httpd -f -h /data
    stop_signal: SIGKILL
    user: "1000"
    secrets: [{ source: password, target: password, uid: "1000", mode: 0400 }]
    volumes: ["data:/data"]
  worker:
    build: .
    deploy: { replicas: 2 }
  files:
    image: skein/tools:1
    command: sleep 100000
    stop_signal: SIGKILL
    volumes: ["./moved:/moved"]
  local:
    image: skein/tools:1
    command: sleep 100000
    stop_signal: SIGKILL
    volumes: ["./uploads:/uploads"]
    pre_start: [{ image: shop-web, command: touch /uploads/prepared }]
  report:
    image: skein/tools:1
    command: echo report
    deploy: { mode: replicated-job }
    x-skein: { schedule: "0 3 1 1 *" }
volumes: { data: {} }
secrets: { password: { file: ./password } }
configs: { motd: { content: "costs $$5" } }
`

t.setTimeout(LIMIT_MS)

t.test('a stack leaves Skein as the manual describes', { timeout: LIMIT_MS }, async t => {
  const compose = join(
    await condaPackage('docker-compose=5', line => t.comment(line)),
    'bin/docker-compose',
  )
  const cluster = await clusterFor(t, 'leave', { hosts: 2, managers: 1, encrypted: true })
  const [h1, h2] = [cluster.lab.host('h1'), cluster.lab.host('h2')]
  const terminalOn = (host: Host): Terminal =>
    new Terminal(
      script => host.exec(['bash', '-c', script], { timeoutMs: 200_000 }),
      `export PATH=${DEPLOY}:$PATH DOCKER_CONFIG=/srv/docker; cd /srv`,
    )
  const sh = async (command: string, host = h1): Promise<string> => {
    const { code, output } = await terminalOn(host).type(command)
    if (code !== 0) throw new Error(`${command}: exit ${code}\n${output}`)
    return output.trim()
  }
  const files = {
    Dockerfile: DOCKERFILE,
    'compose.yaml': COMPOSE,
    password: 'correct-horse',
    'conf/sub/app.ini': 'debug=0',
    'moved/note': 'deployed',
    'uploads/logo': 'deployed',
  }
  for (const [name, text] of Object.entries(files)) h1.disk.write(`/srv/shop/${name}`, text)
  for (let page = 0; page < PAGES; page++) h1.disk.write(`/srv/shop/site/${page}`, `page ${page}`)
  h1.disk.write('/srv/shop/index.cgi', CGI, 0o755)
  await sh('cd shop && ln -s sub/app.ini conf/link && head -c 3500000 /dev/zero > site/zeros')
  await sh('cd shop && skein deploy')
  const written = [
    ['db', '/data/orders', '42 orders'],
    ['worker.1', '/state/id', 'first'],
    ['worker.2', '/state/id', 'second'],
    ['local', '/uploads/logo', 'uploaded'],
  ] as const
  for (const [task, path, text] of written)
    await sh(`skein exec -u 0 shop_${task} sh -c 'echo ${text} > ${path}'`)
  await sh(`skein volume ls | grep '^shop_data .* h2' || skein volume move shop_data --to h2`)
  await sh('skein volume move shop_path-moved --to h2')
  await sh(`skein exec shop_files sh -c 'echo after the move > /moved/note'`)
  await sh(`mkdir -p docker/cli-plugins && ln -s ${compose} docker/cli-plugins/docker-compose`)
  t.equal(await sh('docker compose version'), await sh(`${compose} version`))

  await followPage(t, 'docs/how-to/leave-skein.md', {
    subnet: subnetOf('leave'),
    terminals: { h1: terminalOn(h1) },
    adapt: text => text.replace(/8080\/$/, '8080/cgi-bin/index.cgi'),
    events: {
      'the other data is gathered': async () => {
        const report = await sh('skein stack export --dry-run --node h1 shop')
        t.comment(report)
        const commands = report.match(/^ +skein .*/gm) ?? []
        t.equal(commands.length, 2, 'a moved directory and an anonymous volume are on h2')
        for (const command of commands) await sh(command)
      },
      'the switch is too early': async () => {
        await t.rejects(sh('sh shop-compose/prepare.sh'), /Skein still runs containers of shop/)
        await sh('skein stack stop shop')
        const token = /SKNUSR\S+/.exec(await sh('skein token create --role admin leaver'))?.[0]
        const remote = `SKEIN_HOST=https://${h1.address} SKEIN_TOKEN=${token}`
        await sh(`${remote} skein stack export shop shop-compose`, h2)
        const list =
          'cd shop-compose && ls images && find compose.yaml files -type f | sort | xargs cksum'
        t.equal(await sh(list, h2), await sh(list), 'a remote export of the stopped stack is equal')
        await t.rejects(sh('sh shop-compose/prepare.sh', h2), /secrets.shop_password is missing/)
        await sh('skein stack start shop')
      },
      'Skein stops': async () => {
        await sh('rm shop/uploads/prepared')
        for (const host of [h2, h1]) await cluster.stopDaemon(host)
        for (const host of [h1, h2])
          t.equal(await sh('docker ps -q', host), '', 'no writer is left')
      },
    },
  })

  const read = (service: string, script: string): Promise<string> =>
    sh(`cd shop-compose && docker compose exec -T ${service} sh -c '${script}'`)
  t.equal(await read('worker', 'cat /state/id'), 'first')
  t.equal(await read('worker-2', 'cat /state/id'), 'second')
  t.equal(await read('files', 'cat /moved/note'), 'after the move')
  t.equal(await read('local', 'cat /uploads/logo /uploads/prepared'), 'uploaded')
  t.notMatch(await sh('cat shop-compose/compose.yaml'), /image: shop-\w+$/m, 'builds are pinned')
  t.equal(
    await read('db', 'cd /run/secrets; stat -c "%u %a" password; cat password'),
    '1000 400\ncorrect-horse',
  )
  t.equal(
    await read('web', 'cd /www/site; echo "$PRICE"; wc -c < zeros; cat 119 motd /conf/link'),
    '$5 shop_web\n3500000\npage 119costs $5debug=0',
  )
  t.notMatch(await sh('docker ps -a'), /report/, 'the scheduled job has not run')
  t.match(await sh('cd shop-compose && docker compose run --rm report'), /^report$/m)
})
