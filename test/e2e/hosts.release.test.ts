// Goal: on hosts with their own kernel, systemd and firewall, the manual's installation works, and
// keeps working through an upgrade, firewall reloads, reboots, power cuts and a full disk. A user
// can operate the cluster from another machine.
// Method: two Debian 13 virtual machines install the Debian package, and the lab's client host acts
// as the laptop. SKEIN_HOSTS_STEPS selects the steps (docs/contributing/testing.md).
// Runs alone: each emulated machine uses a whole core.
import t, { type Test } from 'tap'
import { diskStep } from './hosts/disk.ts'
import { firewalldStep, installStep, restartStep, ufwStep } from './hosts/firewalls.ts'
import { remoteStep } from './hosts/remote.ts'
import { type Site, siteFor } from './hosts/site.ts'
import { upgradeStep } from './hosts/upgrade.ts'

/** About twice what the whole file takes under emulation on two idle cores. */
const TIMEOUT_MS = 60 * 60_000

/** The first two steps start from new machines. The others use the cluster of `install`. */
const STEPS: Readonly<Record<string, (t: Test, site: Site) => Promise<void>>> = {
  upgrade: upgradeStep,
  install: installStep,
  ufw: ufwStep,
  'ufw-restart': (t, site) => restartStep(t, site, { rebooted: site.h1, cut: site.h2 }),
  remote: remoteStep,
  firewalld: firewalldStep,
  'firewalld-restart': (t, site) => restartStep(t, site, { rebooted: site.h2, cut: site.h1 }),
  disk: diskStep,
}

const choice = process.env['SKEIN_HOSTS_STEPS']
const listed = choice && choice !== 'all' ? choice.split(',') : undefined
const steps = (listed ?? Object.keys(STEPS)).map(name => {
  const step = STEPS[name]
  if (!step) throw new Error(`unknown step "${name}" (steps: ${Object.keys(STEPS).join(', ')})`)
  return { name, step }
})

t.setTimeout(TIMEOUT_MS)
const site = await siteFor(t, { keep: listed !== undefined })

for (const { name, step } of steps)
  t.test(name, { timeout: TIMEOUT_MS }, async t => {
    try {
      await step(t, site)
    } catch (error) {
      t.comment(await site.journals())
      throw error
    }
  })
