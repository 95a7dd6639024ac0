// Goal: names and routes keep working while the daemon is stopped or killed, whether systemd or
// the engine runs it. Both remove a daemon's processes and files in ways that lab hosts do not.
// Method: install the Debian package on a virtual machine, and then replace it with the image.
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { Lab } from '../lab/lab.ts'
import type { Machine } from '../lab/vm/machine.ts'
import { until } from '../support/cluster.ts'
import { builtPackages, RUN_IMAGE } from '../support/packages.ts'
import { BUSYBOX, busyboxArchive, busyboxImage } from './hosts/busybox.ts'
import { found, manual, SLOW_MS } from './hosts/site.ts'

const LIMIT = { timeout: 30 * 60_000 }
t.setTimeout(2 * LIMIT.timeout)

const packages = await builtPackages()
const file = (name: RegExp): string => join(packages, found(name, readdirSync(packages).join('\n')))
const dir = t.testdir({ 'busybox.tar': await busyboxArchive(await busyboxImage()) })
const lab = await Lab.up({ name: 'e2e-stopped', hosts: 1, vm: true, images: false })
t.teardown(() => lab.down())
const host = lab.machines[0] as Machine

const REQUESTS = `docker exec $(docker ps -qf name=web) busybox wget -qO- http://web/
  curl -sSf -m 20 -H 'Host: shop.test' http://${host.address}/`
const RESPONSES = 'hello\nhello\n'

async function untilWorks(script: string): Promise<void> {
  let error = ''
  const attempt = (): Promise<boolean> =>
    host.sh(`sleep 2; ${script}`).then(
      () => true,
      failure => ((error = String(failure)), false),
    )
  await until(attempt, SLOW_MS, () => error)
}

/** The standby is a waiting shell only once a daemon has taken the DNS port. */
const untilStarted = (): Promise<void> =>
  untilWorks(`grep -qx sh /proc/$(cat /run/skein/dns-standby)/comm; ${REQUESTS}`)

async function servesAfter(t: Test, command: string): Promise<void> {
  await untilStarted()
  await host.sh(command)
  await untilWorks('ss -Hlunp sport = :53 | grep dns-standby')
  t.equal(await host.sh(REQUESTS), RESPONSES, command)
}

t.test('under systemd', LIMIT, async t => {
  await host.loadImages(join(dir, 'busybox.tar'))
  await host.copy(file(/^skein_.*_amd64\.deb$/m), 'skein_package.deb')
  await host.sh(manual().typed('apt install ./skein_*.deb'))
  await untilWorks('ss -Hxl | grep /run/skein/control.sock')
  await host.sh(`skein swarm init --advertise-addr ${host.address} --dispatcher-heartbeat 60s
    skein network create shop
    skein service create --detach --name web --network shop --route shop.test:80,tls=off ${BUSYBOX} \
      sh -c 'echo hello > /index.html; httpd -f'`)
  await servesAfter(t, 'systemctl stop skein.socket skein')
  await host.sh('systemctl start skein')
  await servesAfter(
    t,
    'systemctl kill --kill-whom=main -s KILL skein; systemctl stop skein.socket skein',
  )
})

t.test('as a container', LIMIT, async t => {
  await host.sh('dpkg --remove skein')
  await host.loadImages(file(/^skein-.*-image-.*\.tar$/m))
  for (const command of ['docker stop skein; docker rm skein', 'docker rm -f skein']) {
    await host.sh(RUN_IMAGE)
    await servesAfter(t, command)
  }
})
