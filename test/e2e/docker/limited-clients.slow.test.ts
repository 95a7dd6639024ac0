// Goal: real clients do not send any field or parameter that would be rejected for a role without
// the "host" permission.
// Method: a user who is limited to one stack runs everyday commands with many options, using
// Debian's docker 20.10, the lab's newest docker, and Docker Compose.
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { clusterFor } from '../../support/e2e.ts'

const IMAGE = 'skein/tools:1'
const CLIENTS = { old: '/usr/bin/docker', new: 'docker' }
const OPTIONS = [
  '--network shop_@ --network-alias web -p 80 -e A=1 -l team=shop -w /tmp -u 0 --init',
  '-v shop_@:/a --mount type=volume,src=shop_@,dst=/b,volume-nocopy -v /c --tmpfs /d',
  '--mount type=tmpfs,dst=/e,tmpfs-size=1m --cap-drop NET_RAW --ulimit nofile=1024',
  '--security-opt no-new-privileges --log-opt max-size=1m --health-cmd true --add-host a:10.0.0.1',
  '--restart on-failure:2 --stop-signal KILL --sysctl net.ipv4.ip_forward=0 --shm-size 8m',
].join(' ')
/** In these commands, `@` is replaced with the client's name. */
const COMMANDS = `network create --attachable shop_@
network create shop_@-more
volume create --label a=b shop_@
run -d --name shop_@ ${OPTIONS} ${IMAGE} sleep 1000
run --rm --name shop_@-once ${IMAGE} true
exec -e B=2 -u 0 -w / shop_@ true
cp -a file shop_@:/a/file
cp shop_@:/a/file copy-@
top shop_@
top shop_@ aux
logs --tail 1 --since 1h --timestamps --details shop_@
stats --no-stream shop_@
update --restart no shop_@
network connect --alias more shop_@-more shop_@
network disconnect -f shop_@-more shop_@
ps -a -s -n 5 --filter label=team
inspect -s shop_@
images --digests
history ${IMAGE}
restart -t 0 shop_@
kill -s KILL shop_@
wait shop_@
rm -fv shop_@
secret create --label a=b shop_@ file
config create shop_@ file
service create -d --name shop_@ --secret shop_@ --config shop_@ --network shop_@ -p 80 -e A=1 --mount src=shop_@,dst=/a --health-cmd true --ulimit nofile=1024 --limit-pids 50 --replicas 0 ${IMAGE}
service update -d --env-add B=2 --update-order start-first shop_@
service rm shop_@`.split('\n')
const PROJECT = {
  name: 'shop',
  services: {
    db: { image: IMAGE, command: 'sleep 1000', stop_signal: 'KILL', volumes: ['data:/a', '/b'] },
    web: { image: IMAGE, command: 'sleep 1000', stop_signal: 'KILL', links: ['db'], ports: [80] },
  },
  volumes: { data: {} },
}

const cluster = await clusterFor(t, 'clients', { hosts: 1 })
const host = cluster.firstHost()
const cwd = join(host.dir, 'user')
mkdirSync(cwd)
writeFileSync(join(cwd, 'file'), 'content')
writeFileSync(join(cwd, 'compose.yml'), JSON.stringify(PROJECT))
const permissions = ['view', 'logs', 'deploy', 'exec'].flatMap(each => ['--permission', each])
await cluster.run(host, 'role', 'create', ...permissions, '--stack', 'shop', 'shop')
await cluster.run(host, 'user', 'create', '--role', 'shop', 'dev')
await cluster.run(host, 'user', 'cert', '--out', cwd, 'dev')
const env = {
  DOCKER_HOST: `tcp://${host.address}:2443`,
  DOCKER_TLS_VERIFY: '1',
  DOCKER_CERT_PATH: cwd,
  DOCKER_CONFIG: cwd,
}
const run = (program: string, line: string) =>
  host.exec([program, ...line.split(' ')], { cwd, env, timeoutMs: 60_000 })

for (const [name, program] of Object.entries(CLIENTS))
  t.test(`the ${name} docker CLI runs everyday commands`, async t => {
    t.comment((await run(program, '--version')).stdout.trim())
    for (const line of COMMANDS) {
      const { code, stderr } = await run(program, line.replaceAll('@', name))
      t.equal(code, 0, line.slice(0, 60), { stderr })
    }
    const { stderr } = await run(program, `run --uts host ${IMAGE}`)
    t.match(stderr, /uts mode host/)
  })

t.test('Docker Compose keeps anonymous volumes when it recreates a container', async t => {
  const recreate = 'up -d --force-recreate'
  const lines = ['up -d', 'exec -T db touch /b/kept', recreate, recreate, 'exec -T db ls /b/kept']
  for (const line of [...lines, 'top', 'down -v']) {
    const { code, stderr } = await run('docker', `compose ${line}`)
    t.equal(code, 0, line, { stderr })
  }
})

t.test('the anonymous volume of another stack cannot be mounted', async t => {
  const root = async (...args: string[]): Promise<string> =>
    (await host.exec(['docker', '-H', 'unix:///run/skein/skein.sock', ...args])).stdout
  await root('create', '--name', 'bank', '-v', '/data', IMAGE)
  const name = (await root('inspect', '-f', '{{(index .Mounts 0).Name}}', 'bank')).trim()
  const { stderr } = await run('docker', `create -v ${name}:/data ${IMAGE}`)
  t.match(stderr, `volume ${name} not found`)
})
