// The two virtual machines and the laptop that all steps share. h1 is the manager and h2 a worker.
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { LabError, messageOf } from '../../lab/errors.ts'
import { Lab } from '../../lab/lab.ts'
import type { Machine } from '../../lab/vm/machine.ts'
import { until } from '../../support/cluster.ts'
import { subnetOf } from '../../support/e2e.ts'
import { ManualPage } from '../../support/manual-page.ts'
import { builtPackages } from '../../support/packages.ts'
import { Laptop } from './laptop.ts'

const LAB = 'e2e-hosts'
/** Small, so that filling it is cheap. */
const ENGINE_DISK_MIB = 512
/** The base for `until`. Emulation makes everything on the machines ten to twenty times slower. */
export const SLOW_MS = 90_000
/**
 * Under emulation, a daemon needs about half a minute to restart, and can pause for seconds. With
 * the default timeouts, its node would be considered lost.
 */
const HEARTBEAT = '60s'
const NODE_DOWN_GRACE = '2m'

export class Site {
  readonly lab: Lab
  readonly h1: Machine
  readonly h2: Machine
  readonly laptop: Laptop
  /** The Debian package of this build. */
  readonly debianPackage: string

  constructor(lab: Lab, laptop: Laptop, debianPackage: string) {
    this.lab = lab
    ;[this.h1, this.h2] = lab.machines as readonly [Machine, Machine]
    this.laptop = laptop
    this.debianPackage = debianPackage
  }

  /** Runs `work` on both machines concurrently. */
  both<T>(work: (machine: Machine) => Promise<T>): Promise<T[]> {
    return Promise.all([this.h1, this.h2].map(work))
  }

  /** Replaces the machines with new ones, unless no step has used them yet. */
  async renew(): Promise<void> {
    await this.both(async machine => {
      if ((await machine.exec(['test', '-e', 'used'])).code === 0) {
        await machine.kill()
        machine.erase()
        await machine.start()
      }
      await machine.sh('touch used')
    })
  }

  /** Puts the package that `install` uses on both machines. */
  async upload(debianPackage = this.debianPackage): Promise<void> {
    await this.both(machine => machine.copy(debianPackage, 'skein_package.deb'))
  }

  /** Installs or upgrades Skein with the manual's command. */
  async install(machine: Machine): Promise<void> {
    await machine.sh(`${manual().typed('apt install ./skein_*.deb')}; rm skein_package.deb`)
    // Asking the CLI would take the processor from the daemon that is starting.
    await until(
      async () => (await machine.sh('sleep 1; ss -Hxl')).includes('/run/skein/control.sock'),
      SLOW_MS,
      () => `the daemon on ${machine.name} did not start`,
    )
  }

  /** Forms the cluster as the README does, and gives the laptop an administrator's token. */
  async formCluster(): Promise<void> {
    const { h1, h2, laptop } = this
    const printed = await h1.sh(
      `skein swarm init --advertise-addr ${h1.address} --dispatcher-heartbeat ${HEARTBEAT}`,
    )
    const [token] = await Promise.all([
      h1.sh('skein token create --role admin laptop'),
      h2.sh(found(/skein swarm join .*/, printed)),
    ])
    laptop.authorize(h1.address, token.trim())
    await laptop.admin(`skein swarm update --node-down-grace ${NODE_DOWN_GRACE}`)
    await this.untilReady()
  }

  async untilReady(): Promise<void> {
    let nodes = ''
    await until(
      async () => {
        nodes = await this.laptop.admin('skein node ls 2>&1 || true')
        return nodes.match(/ Ready /g)?.length === 2
      },
      SLOW_MS,
      () => `the nodes are not ready:\n${nodes}`,
    )
  }

  /** Returns the end of each daemon's log, to explain a failure. */
  async journals(): Promise<string> {
    const read = async (machine: Machine): Promise<string> =>
      machine.sh('journalctl -u skein -n 40 -o cat', { timeoutMs: 60_000 })
    const logs = await this.both(async m => `${m.name}:\n${await read(m).catch(messageOf)}`)
    return logs.join('\n')
  }
}

/** @param keep whether to use the lab of an earlier run, and to leave the lab running */
export async function siteFor(t: Test, { keep }: { readonly keep: boolean }): Promise<Site> {
  const packages = await builtPackages()
  const name = found(/^skein_.*_amd64\.deb$/m, readdirSync(packages).join('\n'))
  let lab = await Lab.attach(LAB).catch(() => undefined)
  if (lab === undefined || !keep) {
    await lab?.down()
    lab = await Lab.up({
      name: LAB,
      subnet: subnetOf('hosts'),
      hosts: 2,
      vm: true,
      engineDiskMiB: ENGINE_DISK_MIB,
      images: false,
      log: line => t.comment(line),
    })
  }
  if (!keep) t.teardown(lab.down.bind(lab))
  const debianPackage = join(packages, name)
  return new Site(lab, await Laptop.on(lab.client, debianPackage), debianPackage)
}

/** Returns a new copy each time, because a page provides each command only once. */
export function manual(): ManualPage {
  return new ManualPage('docs/start/install.md')
}

/** @throws {LabError} if the text does not match */
export function found(pattern: RegExp, text: string): string {
  const [match] = pattern.exec(text) ?? []
  if (match === undefined) throw new LabError(`${String(pattern)} not found in:\n${text}`)
  return match
}
