// Adds the floating address to this host while the leader assigns it here, and announces it.
import { isIPv4 } from 'node:net'
import type { ProxyFrame } from '../../../proto/index.ts'
import { decodeUtf8 } from '../../../runtime/decode.ts'
import { equal } from '../../../runtime/equal.ts'
import { StatusError, messageOf } from '../../../runtime/errors.ts'
import type { Fs } from '../../../runtime/fs.ts'
import { Loop, type LoopContext } from '../../../runtime/loop.ts'
import type { Commands } from '../../tools/commands.ts'
import { type AddressedLink, devicesWith, ownAddress, placeAddress } from './placement.ts'
import { type FloatingRules, floatingRules, REMOVE_RULES } from './rules.ts'

/** The interval between checks of the link, and between the holder's announcements. */
const PERIOD_MS = 2_000
/** The previous holder keeps the address until it has had no connection for this long. */
const IDLE_MS = 3_000
const TIMEOUT_MS = 10_000
const NO_ARPING = 'arping is not installed (apt install iputils-arping, or dnf install iputils)'

export interface FloatingHost {
  readonly commands: Commands
  readonly fs: Fs
  /**
   * The file that names the address for as long as it may be on an interface. It lets a restarted
   * daemon tell the floating address from the host's own addresses.
   */
  readonly recordPath: string
}

export interface FloatingHolderDeps extends FloatingHost, LoopContext {
  /** Whether the agent has a session, so that its assignment is current. */
  isConnected(): boolean
  /** Called when problem() or via() has changed. */
  changed(): void
}

interface FloatingOrder {
  readonly address: string
  readonly holds: boolean
  /** The previous holder's own address, or ''. */
  readonly previous: string
}

export class FloatingHolder {
  readonly #deps: FloatingHolderDeps
  readonly #loop: Loop
  #wanted: FloatingOrder | undefined
  #via: string | undefined
  #idleSinceMs: number | undefined
  #rulesFailure = ''
  #problem = ''
  #hasArping = false

  constructor(deps: FloatingHolderDeps) {
    this.#deps = deps
    this.#loop = new Loop({ ...deps, name: 'floating address', pass: () => this.#pass() })
  }

  /** Until the first call, an address from before a restart is left in place. */
  update(frame: ProxyFrame): void {
    const address = frame.serves ? frame.floatingAddress : ''
    const { holdsFloatingAddress: holds, floatingPrevious = '' } = frame
    const wanted = { address, holds, previous: isIPv4(floatingPrevious) ? floatingPrevious : '' }
    if (equal(wanted, this.#wanted)) return
    this.#wanted = wanted
    this.#idleSinceMs = undefined
    this.#loop.trigger()
  }

  /** Returns why this node cannot hold the address, or ''. */
  problem(): string {
    return this.#problem
  }

  /** See ProxyCondition.floating_via. */
  via(): string | undefined {
    return this.#via
  }

  /** Leaves the address in place. */
  stop(): Promise<void> {
    return this.#loop.stop()
  }

  async #pass(): Promise<void> {
    const [wanted, via] = [this.#wanted, this.#via]
    if (!wanted) return
    const problem = await this.#reconcile(wanted).catch((error: unknown) => messageOf(error))
    if (via !== this.#via) this.#deps.changed()
    if (wanted.address !== '' || problem !== '') this.#loop.triggerIn(PERIOD_MS)
    if (problem === this.#problem) return
    this.#problem = problem
    if (problem !== '') this.#deps.log.warn('cannot hold the floating address', { problem })
    this.#deps.changed()
  }

  /** @returns the problem, or '' */
  async #reconcile({ address, holds, previous }: FloatingOrder): Promise<string> {
    const deps = this.#deps
    if ((await recorded(deps)) !== address) await releaseFloatingAddress(deps)
    if (address === '') return ''
    const links = await readLinks(deps)
    const { device, problem } = placeAddress(links, address, await recorded(deps))
    const own = ownAddress(
      links.find(({ ifname }) => ifname === device),
      address,
    )
    const keeps = holds || (own === previous && (await this.#isFinishing(address)))
    // A holder that is cut off may have been replaced, so it must not draw clients back.
    const isAnnouncing = holds && deps.isConnected()
    if (!keeps) await releaseFloatingAddress(deps)
    if (keeps && device !== undefined && own !== undefined) {
      await this.#loadRules({ address, device, own, isAnnouncing, previous: holds ? previous : '' })
      if (holds) await this.#hold(links, address, device)
    } else this.#via = ''
    if (problem !== '') return problem
    if (!(await this.#findArping())) return NO_ARPING
    if (isAnnouncing && device !== undefined && this.#wanted?.holds)
      await this.#announce(address, device)
    return ''
  }

  /** Whether this host still has the address, and recently had a connection to it. */
  async #isFinishing(address: string): Promise<boolean> {
    if ((await recorded(this.#deps)) === '') return false
    const list = ['conntrack', '-L', '-p', 'tcp', '--state', 'ESTABLISHED', '-d', address]
    const isIdle = (await run(this.#deps, list).catch(() => '')) === ''
    const nowMs = this.#deps.clock.monotonic()
    this.#idleSinceMs = isIdle ? (this.#idleSinceMs ?? nowMs) : undefined
    return nowMs - (this.#idleSinceMs ?? nowMs) < IDLE_MS
  }

  /** The address also works without the rules, but its connections are then reset when it moves. */
  async #loadRules(rules: FloatingRules): Promise<void> {
    const error = await run(this.#deps, ['nft', '-f', '-'], floatingRules(rules)).then(
      () => '',
      messageOf,
    )
    if (error !== '' && error !== this.#rulesFailure)
      this.#deps.log.warn('cannot hand over connections to the floating address', { error })
    this.#rulesFailure = error
    this.#via = error === '' ? rules.own : ''
  }

  async #hold(links: readonly AddressedLink[], address: string, device: string): Promise<void> {
    const { fs, recordPath, log } = this.#deps
    const present = devicesWith(links, address)
    for (const other of present)
      if (other !== device) await change(this.#deps, 'del', address, other)
    if (present.includes(device)) return
    await fs.write(recordPath, address)
    // The kernel does not choose a /32 as the source address while the link has a wider subnet.
    await change(this.#deps, 'add', address, device)
    log.info('added the floating address', { address, device })
  }

  async #findArping(): Promise<boolean> {
    this.#hasArping ||= await this.#deps.commands.run(['arping', '-V'], undefined, TIMEOUT_MS).then(
      () => true,
      (error: unknown) => !(error instanceof StatusError && error.code === 'NotFound'),
    )
    return this.#hasArping
  }

  /** Sends a gratuitous ARP request, which updates the neighbours' caches. */
  async #announce(address: string, device: string): Promise<void> {
    this.#hasArping = false
    await run(this.#deps, ['arping', '-q', '-U', '-c', '1', '-I', device, address])
    this.#hasArping = true
  }
}

/** Removes the floating address from this host, if the agent has added it. */
export async function releaseFloatingAddress(host: FloatingHost): Promise<void> {
  const address = await recorded(host)
  if (address === '') return
  for (const device of devicesWith(await readLinks(host), address))
    await change(host, 'del', address, device)
  // A kernel that rejects this has not accepted the rules either.
  await run(host, ['nft', '-f', '-'], REMOVE_RULES).catch(() => undefined)
  await host.fs.remove(host.recordPath)
}

async function recorded({ fs, recordPath }: FloatingHost): Promise<string> {
  return decodeUtf8(await fs.read(recordPath))
}

async function readLinks(host: FloatingHost): Promise<readonly AddressedLink[]> {
  const output = await run(host, ['ip', '-json', '-4', 'address', 'show'])
  // Some versions of ip print an empty object for each link without an address.
  return (JSON.parse(output) as AddressedLink[]).filter(link => 'ifname' in link)
}

function change(
  host: FloatingHost,
  verb: 'add' | 'del',
  address: string,
  device: string,
): Promise<string> {
  return run(host, ['ip', 'address', verb, `${address}/32`, 'dev', device])
}

async function run(
  { commands }: FloatingHost,
  argv: readonly string[],
  input?: string,
): Promise<string> {
  const { code, stdout, stderr } = await commands.run(argv, input, TIMEOUT_MS)
  if (code === 0) return stdout
  throw new StatusError('Internal', `${argv.join(' ')} failed: ${stderr.trim()}`)
}
