// Goal: the watchdog fences a container although systemd has killed every process of the unit.
// Method: a virtual machine with cgroup v2, and a unit that only arms the real watchdog.
import { join } from 'node:path'
import { build } from 'esbuild'
import t from 'tap'
import { BUSYBOX, busyboxArchive, busyboxImage } from '../../e2e/hosts/busybox.ts'
import { Lab } from '../../lab/lab.ts'
import type { Machine } from '../../lab/vm/machine.ts'
import { until } from '../../support/cluster.ts'

const STEP_MS = 400_000
t.setTimeout(1_500_000)

const contents = `import { ProcessWatchdog } from '../../../daemon/watchdog/process.ts'
  const watchdog = new ProcessWatchdog({ runDir: '/run', engineSocket: '/run/docker.sock',
    volumeListen: '0.0.0.0:2378', hostRoot: '/', log: console, changed() {} })
  watchdog.arm({ containerIds: [process.argv[2]], stopInMs: 90_000 })
  console.log('working:', watchdog.isWorking)
  setInterval(() => {}, 1000)`

t.test('the watchdog outlives its unit', { timeout: 1_500_000 }, async t => {
  const dir = t.testdir({ 'image.tar': await busyboxArchive(await busyboxImage()) })
  const stdin = { contents, resolveDir: import.meta.dirname }
  await build({ stdin, bundle: true, platform: 'node', outfile: join(dir, 'arm.cjs') })

  const lab = await Lab.up({ name: 'e2e-watchdog', hosts: 1, vm: true, images: false })
  t.teardown(() => lab.down())
  const host = lab.machines[0] as Machine
  const untilPrints = (script: string, text: string): Promise<unknown> =>
    until(
      async () => (await host.sh(script).catch(() => '')).includes(text),
      STEP_MS,
      () => `"${script}" did not print "${text}"`,
    )

  await host.loadImages(join(dir, 'image.tar'))
  await host.copy(process.execPath, '/root/node')
  await host.copy(join(dir, 'arm.cjs'), '/root/arm.cjs')
  const id = (await host.sh(`docker run -d --network host --restart always ${BUSYBOX}`)).trim()
  await host.sh(`chmod +x /root/node; systemd-run -u skein /root/node /root/arm.cjs ${id}`)
  await untilPrints('journalctl -u skein', 'working: true')
  await host.sh('systemctl kill -s KILL skein; systemctl daemon-reload')
  t.equal(await host.sh('stat -fc %T /sys/fs/cgroup'), 'cgroup2fs\n')
  t.not(await host.sh('docker ps -q'), '', 'the container runs until the lease expires')
  await untilPrints(`bash -c 'cat </dev/tcp/127.0.0.1/2378'`, 'fenced')
  t.equal(await host.sh('docker ps -q'), '')
})
