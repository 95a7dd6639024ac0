// The lab simulates N hosts as network namespaces on one bridge, each with a real Docker Engine,
// plus an external client. Each host has a separate network, hostname, /run, /sys, /etc/hosts,
// /etc/docker, /home, /mnt, /opt and /srv. The rest of the file system is shared with this machine,
// so other per-host data belongs in `host.dir`. The hosts can also be virtual machines (vm/).
// Requires root. Run `npm run lab -- help` for usage.
import { copyFileSync, existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pickStorageDriver } from './engine.ts'
import { type EngineName, clientBuild, engineBuilds } from './engine-build.ts'
import { LabError, messageOf, warn } from './errors.ts'
import { Host, type HostStatus } from './host.ts'
import { forgetHolder, powerOn } from './holder.ts'
import { buildImages, keepImages, loadImages, plantImages } from './images.ts'
import { LAB_PACKAGES, ensurePackages } from './install.ts'
import * as layout from './layout.ts'
import { withLock } from './lock.ts'
import { putBehindNat } from './nat.ts'
import * as network from './network.ts'
import { run } from './run.ts'
import { guestImage } from './vm/image.ts'
import { Machine } from './vm/machine.ts'
import { pickAccelerator } from './vm/qemu.ts'

export type { Host, HostStatus } from './host.ts'

const ENGINE_DISK_MIB = 8192

export interface UpOptions {
  /** Number of hosts with an engine, h1 to hN. */
  readonly hosts: number
  /** Name prefix for everything that the lab creates. @default 'skein' */
  readonly name?: string
  /**
   * First three octets of the hosts' /24 subnet.
   * @default '10.77.0' for 'skein', otherwise derived from a hash of the name
   */
  readonly subnet?: string
  /**
   * Whether containers keep running when their engine stops. Docker Swarm does not support this.
   * @default true
   */
  readonly liveRestore?: boolean
  /**
   * Whether the hosts run an engine. Without engines, the hosts start within a second.
   * @default true
   */
  readonly engines?: boolean
  /**
   * Engines to assign to the hosts, round-robin.
   * @default the engine installed on this machine
   */
  readonly engine?: readonly EngineName[]
  /** Whether to load the test images into every host. @default true */
  readonly images?: boolean
  /** An archive of images to load instead of the test images. */
  readonly archive?: string | undefined
  /**
   * Whether the hosts are Debian 13 virtual machines. They run Debian's engine with its default
   * settings, so `liveRestore`, `engines` and `engine` do not apply.
   * @default false
   */
  readonly vm?: boolean
  /**
   * Size of a separate disk for each engine's data. By default, virtual machines get 8192 MiB and
   * namespaces use this machine's disk.
   */
  readonly engineDiskMiB?: number | undefined
  /** The file system of that disk. Not for virtual machines. @default 'ext4' */
  readonly engineFileSystem?: layout.FileSystem | undefined
  /** Memory limits in MiB by host name, such as `{ h1: 512 }`. Not for virtual machines. */
  readonly memoryMiB?: Readonly<Record<string, number>> | undefined
  /** Receives a progress message for each step. */
  readonly log?: (line: string) => void
}

export interface LabStatus {
  readonly name: string
  readonly dir: string
  readonly liveRestore: boolean
  readonly storageDriver: string
  readonly hosts: readonly HostStatus[]
  readonly partitions: readonly network.Cut[]
}

export class Lab {
  readonly name: string
  /** The hosts that are namespaces. Empty in a lab of virtual machines. */
  readonly hosts: readonly Host[]
  readonly machines: readonly Machine[]
  readonly client: Host
  /** The namespace with the bridge, whose ports are named after the hosts. */
  readonly switch: layout.HostLayout
  readonly #record: layout.LabRecord

  private constructor(record: layout.LabRecord) {
    this.name = record.name
    const { vm } = record
    const layouts = layout.hostLayouts(record)
    this.hosts = vm ? [] : layouts.map(host => new Host(host, record))
    this.machines = vm ? layouts.map(host => new Machine(host, record, vm)) : []
    this.client = new Host(layout.clientLayout(record), record)
    this.switch = layout.switchLayout(record)
    this.#record = record
  }

  /**
   * Creates a lab and waits until every engine responds. On failure, everything except the logs is
   * removed.
   * @throws {LabError} if an engine does not start (with the path of the logs), the lab already
   * exists, the user is not root, or a required tool is missing
   */
  static async up(options: UpOptions): Promise<Lab> {
    const name = options.name ?? layout.DEFAULT_LAB
    const log = options.log ?? (() => undefined)
    layout.checkRequest(name, options.hosts)
    await ensurePackages(LAB_PACKAGES, log)
    if (process.getuid?.() !== 0)
      throw new LabError(
        'the lab must run as root because it creates namespaces and starts Docker Engines',
      )
    return withLock(lockFile(name), async () => {
      if (existsSync(layout.recordFile(name))) {
        throw new LabError(
          `lab ${name} is up already; use it, or end it: npm run lab -- down --name ${name}`,
        )
      }
      const lab = new Lab(await createRecord(name, options, log))
      try {
        await lab.#boot(options, log)
        return lab
      } catch (error) {
        const logs = lab.#keepLogs()
        await lab.#erase().catch((after: unknown) => warn(messageOf(after)))
        if (logs.length === 0) throw error
        throw new LabError(`${messageOf(error)}\nwhole logs: ${logs.join(' ')}`, { cause: error })
      }
    })
  }

  /** @throws {LabError} when there is no lab of that name */
  static async attach(name: string = layout.DEFAULT_LAB): Promise<Lab> {
    try {
      const record = JSON.parse(readFileSync(layout.recordFile(name), 'utf8')) as layout.LabRecord
      return new Lab(record)
    } catch (error) {
      const cause = { cause: error }
      if ((error as NodeJS.ErrnoException).code !== 'ENOENT')
        throw new LabError(`cannot read ${layout.recordFile(name)}: ${messageOf(error)}`, cause)
      throw new LabError(
        `there is no lab named ${name}; create it with: npm run lab -- up 3 --name ${name}`,
        cause,
      )
    }
  }

  /** @throws {LabError} when the lab has no such host */
  host(name: string): Host {
    return this.#find(name, [...this.hosts, this.client])
  }

  /**
   * Like `host`, but also finds virtual machines.
   * @throws {LabError} when the lab has no such host
   */
  member(name: string): Host | Machine {
    return this.#find(name, this.#members())
  }

  #members(): readonly (Host | Machine)[] {
    return [...this.hosts, ...this.machines, this.client]
  }

  #find<T extends Host | Machine>(name: string, among: readonly T[]): T {
    const host = among.find(h => h.name === name)
    if (host === undefined) {
      const names = among.map(h => h.name).join(', ')
      throw new LabError(`host ${name} not found in lab ${this.name} (available hosts: ${names})`)
    }
    return host
  }

  /** Removes the lab. The cache of built images is retained. */
  down(): Promise<void> {
    return withLock(lockFile(this.name), () => this.#erase())
  }

  /** Drops all frames between two hosts in both directions, or between one host and all others. */
  async partition(a: string, b?: string): Promise<void> {
    const { name } = this.member(a)
    return this.#cut(b === undefined ? { a: name } : { a: name, b: this.member(b).name })
  }

  /** Drops the frames that one host sends to another. The reverse direction is not affected. */
  async cutOneWay(from: string, to: string): Promise<void> {
    return this.#cut({ a: this.member(from).name, b: this.member(to).name, oneWay: true })
  }

  #cut(cut: network.Cut): Promise<void> {
    return withLock(lockFile(this.name), () =>
      network.applyCuts(this.#record, [...network.currentCuts(this.#record), cut]),
    )
  }

  /** Removes all network partitions. */
  heal(): Promise<void> {
    return withLock(lockFile(this.name), () => network.applyCuts(this.#record, []))
  }

  /** Gives every host a public address behind 1:1 NAT, and blocks direct traffic between hosts. */
  putBehindNat(): Promise<void> {
    return putBehindNat(this.#record)
  }

  /** Loads the test images into every host that is powered on. */
  async loadImages(log: (line: string) => void = () => undefined): Promise<void> {
    const archive = await buildImages(log)
    for (const host of this.hosts) {
      if (await host.alive()) await loadImages(host, archive)
    }
    for (const machine of this.machines) {
      if (await machine.alive()) await machine.loadImages(archive)
    }
  }

  async status(): Promise<LabStatus> {
    return {
      name: this.name,
      dir: layout.labDir(this.name),
      liveRestore: this.#record.liveRestore,
      storageDriver: this.#record.storageDriver,
      hosts: await Promise.all(this.#members().map(host => host.status())),
      partitions: network.currentCuts(this.#record),
    }
  }

  async #boot(options: UpOptions, log: (line: string) => void): Promise<void> {
    const sw = this.switch
    mkdirSync(sw.dir, { recursive: true })
    await powerOn(sw)
    await network.buildSwitch(sw)
    for (const [name, mib] of Object.entries(options.memoryMiB ?? {}))
      this.host(name).limitMemory(mib)
    const images = options.images ?? options.engines ?? true
    const archive = images ? Promise.resolve(options.archive ?? buildImages(log)) : undefined
    // Wait until every host has either started or failed, so that none is still starting when a
    // failure tears down the lab.
    const client = this.client.start()
    const ends = await Promise.allSettled([
      archive,
      client,
      ...this.machines.map(async machine => {
        await client
        await machine.start()
        log(`${machine.name} ${machine.address} virtual machine up`)
        if (archive !== undefined) await machine.loadImages(await archive)
      }),
      ...this.hosts.map(async host => {
        // The cache consists of hard links, which cannot reach a separate disk.
        const usesCache = archive !== undefined && !options.engineDiskMiB
        const isPlanted = usesCache && (await plantImages(host, await archive))
        await host.start()
        const engine = host.engineTitle === '' ? '' : `engine ${host.engineTitle} `
        log(`${host.name} ${host.address} ${engine}up`)
        if (archive === undefined || isPlanted) return
        await loadImages(host, await archive)
        if (usesCache) await keepImages(host, await archive)
        log(`${host.name} images loaded`)
      }),
    ])
    for (const end of ends) if (end.status === 'rejected') throw end.reason
  }

  /**
   * Copies the engine logs, or the consoles of virtual machines, out of the lab's directory.
   * @returns the paths of the copies
   */
  #keepLogs(): readonly string[] {
    const dir = join(tmpdir(), `${this.name}-failed`)
    rmSync(dir, { recursive: true, force: true })
    return [...this.hosts, ...this.machines].flatMap(host => {
      const log = host instanceof Machine ? host.consoleLog : join(host.dir, 'dockerd.log')
      if (!existsSync(log)) return []
      mkdirSync(dir, { recursive: true })
      const copy = join(dir, `${host.name}.log`)
      copyFileSync(log, copy)
      return [copy]
    })
  }

  async #erase(): Promise<void> {
    const sw = this.switch
    const failures: unknown[] = []
    for (const host of [...this.#members(), new Host(sw, this.#record)]) {
      try {
        await host.kill()
        host.erase()
      } catch (error) {
        failures.push(error)
      }
    }
    if (failures.length > 0) {
      throw new LabError(
        `failed to remove lab ${this.name} completely: ${failures.map(messageOf).join('; ')}`,
      )
    }
    forgetHolder(sw)
    rmSync(layout.labDir(this.name), { recursive: true, force: true })
  }
}

function lockFile(name: string): string {
  return `${layout.labDir(name)}.lock`
}

async function createRecord(
  name: string,
  options: UpOptions,
  log: (line: string) => void,
): Promise<layout.LabRecord> {
  const dir = layout.labDir(name)
  mkdirSync(dir, { recursive: true })
  // Ignore errors, because a kernel module may be built in, loaded on demand, or unavailable.
  await run([
    'sh',
    '-c',
    'modprobe -a br_netfilter overlay vxlan nf_tables wireguard ip_vs 2>/dev/null',
  ])
  const vm = options.vm ? await machineSettings(options, log) : undefined
  const engines =
    (options.engines ?? true) && !vm ? await engineBuilds(options.engine ?? ['own'], log) : []
  // Downloaded engines are paired with the newest Docker CLI. The locally installed engine (`own`)
  // is meant for machines that cannot download packages.
  const isFetched = engines.some(({ path }) => path.length > 0)
  const record: layout.LabRecord = {
    name,
    subnet: options.subnet ?? layout.defaultSubnet(name),
    hosts: options.hosts,
    liveRestore: !vm && (options.liveRestore ?? true),
    engines,
    client: isFetched || vm ? await clientBuild(log) : undefined,
    storageDriver: await pickStorageDriver(dir),
    engineDiskMiB: options.engineDiskMiB,
    engineFileSystem: options.engineFileSystem,
    vm,
  }
  writeFileSync(layout.recordFile(name), JSON.stringify(record))
  return record
}

async function machineSettings(
  { engineDiskMiB = ENGINE_DISK_MIB }: UpOptions,
  log: (line: string) => void,
): Promise<layout.MachineSettings> {
  const image = await guestImage(log)
  const accelerator = await pickAccelerator(image)
  log(accelerator === 'kvm' ? 'using KVM' : 'KVM is not usable; emulating the processors')
  return { image, accelerator, engineDiskMiB }
}
