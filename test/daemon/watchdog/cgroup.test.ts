// Goal: the watchdog leaves every cgroup that is killed with the daemon, or reports the failure.
// Method: a directory with the layout of /proc and /sys/fs/cgroup.
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { leaveCgroups } from '../../../daemon/watchdog/cgroup.ts'

function hostWith(t: Test, cgroup: string, dirs: string[], init = '0::/init.scope'): string {
  const root = t.testdir({ proc: { 1: { cgroup: init }, 7: { cgroup } } })
  for (const dir of dirs) {
    mkdirSync(join(root, 'sys/fs/cgroup', dir), { recursive: true })
    writeFileSync(procsOf(root, dir), '')
  }
  return root
}

const procsOf = (root: string, dir: string): string =>
  join(root, 'sys/fs/cgroup', dir, 'cgroup.procs')

for (const unit of ['my.service', 'session-1.scope', 'openrc.skein'])
  t.test(`on v2, it moves to a sibling of ${unit}`, async t => {
    const root = hostWith(t, `0::/system.slice/${unit}`, [`system.slice/${unit}`])
    leaveCgroups(7, false, root)
    t.equal(readFileSync(procsOf(root, 'system.slice/skein-watchdog'), 'utf8'), '7')
  })

t.test('on v1, it leaves a container in every hierarchy', async t => {
  const names = ['devices', 'cpu,cpuacct', 'systemd']
  const cgroup = '3:devices:/docker/a\n2:cpu,cpuacct:/docker/a\n1:name=systemd:/docker/a\n0::/b'
  const root = hostWith(
    t,
    cgroup,
    names.map(name => `${name}/docker/a`),
  )
  leaveCgroups(7, true, root)
  for (const name of names) t.equal(readFileSync(procsOf(root, `${name}/docker`), 'utf8'), '7')
})

t.test('a container that it cannot leave is an error', async t => {
  t.throws(() => leaveCgroups(7, true, hostWith(t, '0::/', [''])), /--cgroupns host/)
  t.throws(() => leaveCgroups(7, true, hostWith(t, '0::/a', ['a'], '0::/a')), /--pid host/)
  t.throws(() => leaveCgroups(7, true, hostWith(t, '0::/a', [])), /is not in/)
})
