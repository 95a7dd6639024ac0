import type { CommandResult, Commands } from '../../../agent/tools/commands.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { listed } from './kernel-listing.ts'
import { changeRoutes } from './kernel-routes.ts'
import { NftModel } from './nft-model.ts'
import { TunnelModel } from './tunnel-model.ts'

export interface Link {
  kind: string
  mac: string
  up: boolean
  mtu: number
  master?: string | undefined
  alias?: string | undefined
  altnames?: string[]
  nfCall: number
  vxlan?: { id: number; local: string; link?: string; port: number; learning: boolean; ttl: number }
  port: { learning: boolean; neigh_suppress: boolean; hairpin: boolean }
}

const OK: CommandResult = { code: 0, stdout: '', stderr: '' }
const NEW_PORT = { learning: true, neigh_suppress: false, hairpin: false }

/**
 * A simple model kernel that supports the agent's commands. It rejects the same commands as a real
 * kernel and prints output in iproute2's format.
 */
export class KernelModel implements Commands {
  readonly links = new Map<string, Link>()
  readonly addresses = new Map<string, { local: string; prefixlen: number }[]>()
  /** Forwarding database entries: the destination nodes for each `device mac` key. */
  readonly fdbSelf = new Map<string, string[]>()
  readonly fdbMaster = new Set<string>()
  readonly fdbSticky = new Set<string>()
  /** The neighbour table: MAC addresses, keyed by `<device> <IP address>`. */
  readonly neighbours = new Map<string, string>()
  readonly sysctls = new Map<string, string>([
    ['net.ipv4.ip_forward', '0'],
    ['net.bridge.bridge-nf-call-iptables', '0'],
  ])
  readonly routes: { dst: string; dev: string; table?: string; type?: string }[] = []
  /** Routes in container network namespaces, by PID. */
  readonly inside = new Map<number, { dst: string; dev: string }[]>()
  /** Routes added by Skein, keyed by `table destination`. */
  readonly ownRoutes = new Map<string, { dst: string; dev: string; table: string }>()
  /** The routing rules, each stored as its `ip rule add` arguments. */
  readonly rules = new Set<string>()
  readonly missing = new Set<string>()
  /** Output of `conntrack -L`. */
  flows = ''
  readonly ip = new NftModel()
  readonly bridge = new NftModel()
  readonly sealed = new NftModel()
  /** The programs of traffic control filters, keyed by `<device> <direction>`. */
  readonly filters = new Map<string, string>()
  /** Rules in the PREROUTING chain of the `raw` table. */
  raw: string[] = []
  forward = ['-A FORWARD -j DOCKER-USER', '-A FORWARD -j DOCKER-FORWARD']
  dockerUser: string[] | undefined = ['-A DOCKER-USER -j RETURN']
  readonly ran: string[] = []
  /** All batch lines that were run, in order. */
  readonly lines: string[] = []
  /**
   * Fault injection: returns true for batch lines that the kernel should reject even though they
   * are valid.
   */
  shouldReject: ((line: string) => boolean) | undefined

  /**
   * Returns the size of the largest packet that gets a reply from the address, or undefined if the
   * address is unreachable.
   */
  passes: (target: string) => number | undefined = () => undefined
  /**
   * With `kernel`, the kernel supports WireGuard devices. With `userspace`, wireguard-go creates
   * them.
   */
  wireguard: 'kernel' | 'userspace' = 'kernel'
  readonly tunnel = new TunnelModel()
  /** The [bridge, port] pair for each learned MAC address. */
  readonly learned = new Map<string, readonly [string, string]>()
  /**
   * Output of `nft list chain` and similar commands, keyed by each command's last two arguments.
   */
  readonly listings = new Map<string, string>()

  constructor() {
    this.links.set('eth0', {
      kind: '',
      mac: '02:00:00:00:00:01',
      up: true,
      mtu: 1500,
      nfCall: 0,
      port: NEW_PORT,
    })
    this.addresses.set('eth0', [{ local: '192.0.2.1', prefixlen: 24 }])
    this.routes.push({ dst: 'default', dev: 'eth0' }, { dst: '192.0.2.0/24', dev: 'eth0' })
  }

  async run(argv: readonly string[], input: string | undefined): Promise<CommandResult> {
    const [tool = '', ...args] = argv
    const questions = args[0] === '-j' && (input ?? '').trimEnd().replaceAll('\n', ', ')
    this.ran.push(questions ? `${tool} ${questions}` : argv.join(' '))
    if (this.missing.has(tool))
      throw new StatusError('NotFound', `${tool} is not installed on this host`)
    if (tool === 'nsenter' && args[3] === 'ip') return this.#inside(args, input)
    if (args.includes('-batch'))
      return args[0] === '-j'
        ? this.#answers(tool, input ?? '', args.includes('-6'))
        : this.#batch(tool, input ?? '')
    if (tool === 'sysctl') return this.#sysctl(args)
    if (tool === 'modprobe')
      return { code: 1, stdout: '', stderr: 'Module br_netfilter not found.' }
    if (tool === 'ping' || tool === 'nsenter') return this.#ping(args)
    if (tool === 'sh') return this.tunnel.run([/wg (\w+)/.exec(args[1] ?? '')?.[1] ?? ''], input)
    if (tool === 'wg') return this.tunnel.run(args, input)
    if (tool === 'wireguard-go') return this.#addTunnel(args[0] ?? '', 'tun')
    if (tool === 'ip' && args[0] === 'link') return this.#link(args)
    if (tool === 'ip' && args[0] === 'addr') {
      this.#address(`addr ${args[1]}`, args[4] ?? '', args[2] ?? '')
      return OK
    }
    if (tool === 'nft') return this.#nft(args, input)
    if (tool === 'tc') return this.#tc(args)
    if (tool === 'iptables') return this.#iptables(args)
    if (tool === 'conntrack')
      return args[0] === '-L'
        ? { ...OK, stdout: this.flows }
        : { code: 1, stdout: '', stderr: '0 flow entries have been deleted.' }
    const question = args.filter(arg => !arg.startsWith('-')).join(' ')
    return this.#answers(tool, question, args.includes('-6'))
  }

  #answers(tool: string, input: string, isIpv6 = false): CommandResult {
    const questions = input.trimEnd().split('\n')
    const answers = questions.map(question =>
      JSON.stringify(listed(this, tool === 'bridge' ? `bridge ${question}` : question, isIpv6)),
    )
    return { ...OK, stdout: `${answers.join('\n')}\n` }
  }

  /** Runs `ip` in the network namespace of a container. */
  #inside(args: readonly string[], input: string | undefined): CommandResult {
    const routes = this.inside.get(Number(args[1]))
    if (routes === undefined) return { code: 1, stdout: '', stderr: 'nsenter: cannot open' }
    for (const line of (input ?? '').split('\n').filter(Boolean)) {
      const [, dst = '', dev = ''] = /^route replace (\S+) dev (\S+) /.exec(line) ?? []
      routes.push({ dst, dev })
    }
    return { ...OK, stdout: JSON.stringify(routes) }
  }

  #ping(args: readonly string[]): CommandResult {
    const bytes = Number(args[args.indexOf('-s') + 1]) + 28
    const target = args.at(-1) ?? ''
    const sent = Number(args[args.indexOf('-c') + 1])
    const received = bytes <= (this.passes(target) ?? 0) ? sent : 0
    const rtt = received > 0 ? 'rtt min/avg/max/mdev = 0.041/0.050/0.070/0.010 ms\n' : ''
    const stdout = `${sent} packets transmitted, ${received} received, 0% packet loss, time 1ms\n${rtt}`
    return { code: received > 0 ? 0 : 1, stdout, stderr: '' }
  }

  /** Runs a single command for the tunnel's device. */
  #link(args: readonly string[]): CommandResult {
    const [, verb, name = ''] = args
    if (verb === 'add')
      return this.wireguard === 'kernel'
        ? this.#addTunnel(name, 'wireguard')
        : { code: 2, stdout: '', stderr: 'Error: Unknown device type.' }
    const link = this.links.get(name)
    if (link === undefined) return { code: 1, stdout: '', stderr: `Cannot find device "${name}"` }
    if (verb === 'del') this.#delLink(name)
    else Object.assign(link, { up: true, mtu: Number(args[args.indexOf('mtu') + 1]) })
    return OK
  }

  #addTunnel(name: string, kind: string): CommandResult {
    this.links.set(name, { kind, mac: '', up: false, mtu: 1420, nfCall: 0, port: { ...NEW_PORT } })
    this.sysctls.set(`net.ipv4.conf.${name}.rp_filter`, '0')
    return OK
  }

  #batch(tool: string, input: string): CommandResult {
    let stderr = ''
    for (const [i, line] of input.split('\n').entries()) {
      if (line === '') continue
      this.lines.push(line)
      const words = line.split(' ')
      const error =
        this.shouldReject?.(line) === true ? 'Operation not permitted' : this.#line(tool, words)
      if (error !== undefined) stderr += `RTNETLINK answers: ${error}\nCommand failed -:${i + 1}\n`
    }
    return { code: stderr === '' ? 0 : 1, stdout: '', stderr }
  }

  #line(tool: string, words: readonly string[]): string | undefined {
    const after = (key: string): string | undefined => {
      const at = words.indexOf(key)
      return at < 0 ? undefined : words[at + 1]
    }
    const device = after('dev') ?? words[2] ?? ''
    const verb = `${words[0]} ${words[1]}`
    if (tool === 'bridge') return this.#bridgeLine(verb, words, device, after)
    if (verb === 'link add') return this.#addLink(words, after)
    if (verb.startsWith('route ') || verb.startsWith('rule '))
      return changeRoutes(this, verb, words)
    const link = this.links.get(device)
    if (link === undefined) return 'No such device'
    if (verb === 'link del') this.#delLink(device)
    else if (verb === 'link property') {
      const name = after('altname') ?? ''
      if (this.links.has(name)) return 'File exists'
      link.altnames = [...(link.altnames ?? []), name]
    } else if (verb === 'link set') this.#setLink(device, link, words, after)
    else if (verb === 'addr replace' || verb === 'addr del')
      this.#address(verb, device, words[2] ?? '')
    else if (verb === 'neigh replace')
      this.neighbours.set(`${device} ${words[2]}`, after('lladdr') ?? '')
    else if (verb === 'neigh del')
      return this.neighbours.delete(`${device} ${words[2]}`)
        ? undefined
        : 'No such file or directory'
    else throw new Error(`unknown line: ${words.join(' ')}`)
    return undefined
  }

  #addLink(
    words: readonly string[],
    after: (key: string) => string | undefined,
  ): string | undefined {
    const name = words[2] ?? ''
    if (this.links.has(name)) return 'File exists'
    const kind = after('type') ?? ''
    const device = after('dev')
    const vxlan = {
      id: Number(after('id')),
      local: after('local') ?? '',
      port: Number(after('dstport')),
      learning: !words.includes('nolearning'),
      ttl: Number(after('ttl') ?? 0),
      ...(device === undefined ? {} : { link: device }),
    }
    if (device !== undefined && !this.links.has(device)) return `Cannot find device "${device}"`
    if (
      kind === 'vxlan' &&
      [...this.links.values()].some(l => l.vxlan?.id === vxlan.id && l.vxlan.port === vxlan.port)
    )
      return 'File exists'
    this.links.set(name, {
      kind,
      mac: '5e:00:00:00:00:01',
      up: false,
      mtu: 1500,
      nfCall: 0,
      port: { ...NEW_PORT },
      ...(kind === 'vxlan' ? { vxlan } : {}),
    })
    if (kind === 'bridge') {
      for (const key of [
        'route_localnet',
        'rp_filter',
        'send_redirects',
        'proxy_arp',
        'arp_notify',
      ])
        this.sysctls.set(`net.ipv4.conf.${name}.${key}`, key === 'send_redirects' ? '1' : '0')
      this.sysctls.set(`net.ipv4.neigh.${name}.proxy_delay`, '80')
      for (const key of ['disable_ipv6', 'accept_ra'])
        this.sysctls.set(`net.ipv6.conf.${name}.${key}`, '1')
    }
    return undefined
  }

  #delLink(name: string): void {
    this.links.delete(name)
    this.addresses.delete(name)
    for (const [key, { dev }] of this.ownRoutes) if (dev === name) this.ownRoutes.delete(key)
    for (const link of this.links.values()) if (link.master === name) link.master = undefined
    // Deleting a device also deletes the VXLAN devices that are bound to it.
    for (const [other, link] of this.links) if (link.vxlan?.link === name) this.#delLink(other)
    for (const keys of [this.fdbSelf, this.fdbMaster, this.neighbours, this.sysctls, this.filters])
      for (const key of keys.keys())
        if (key.startsWith(`${name} `) || key.includes(`.${name}.`)) keys.delete(key)
    for (const key of this.fdbMaster)
      if (this.links.get(key.split(' ')[0] ?? '')?.master === undefined) this.fdbMaster.delete(key)
  }

  #setLink(
    device: string,
    link: Link,
    words: readonly string[],
    after: (key: string) => string | undefined,
  ): void {
    const mac = after('address')
    if (mac !== undefined) {
      link.mac = mac
      // As in a real kernel, changing the MAC address deletes the neighbour entries.
      for (const key of this.neighbours.keys())
        if (key.startsWith(`${device} `)) this.neighbours.delete(key)
    }
    link.alias = after('alias') ?? link.alias
    if (after('mtu') !== undefined) link.mtu = Number(after('mtu'))
    if (after('nf_call_iptables') !== undefined) link.nfCall = Number(after('nf_call_iptables'))
    if (words.includes('up')) link.up = true
    const master = after('master')
    if (master !== undefined) {
      link.master = master
      link.port = { ...NEW_PORT }
    }
  }

  #address(verb: string, device: string, cidr: string): void {
    const [local = '', prefix] = cidr.split('/')
    const prefixlen = Number(prefix)
    const others = (this.addresses.get(device) ?? []).filter(
      a => a.local !== local || a.prefixlen !== prefixlen,
    )
    this.addresses.set(device, verb === 'addr del' ? others : [...others, { local, prefixlen }])
  }

  #bridgeLine(
    verb: string,
    words: readonly string[],
    device: string,
    after: (key: string) => string | undefined,
  ): string | undefined {
    const link = this.links.get(device)
    if (link === undefined) return 'No such device'
    if (verb === 'link set') {
      if (link.master === undefined) return 'Operation not supported'
      if (after('learning') !== undefined) link.port.learning = after('learning') === 'on'
      if (after('neigh_suppress') !== undefined)
        link.port.neigh_suppress = after('neigh_suppress') === 'on'
      if (after('hairpin') !== undefined) link.port.hairpin = after('hairpin') === 'on'
      return undefined
    }
    const key = `${device} ${words[2]}`
    if (words.includes('master')) {
      if (link.master === undefined) return 'Operation not supported'
      if (verb === 'fdb del')
        return this.fdbMaster.delete(key) ? undefined : 'No such file or directory'
      this.fdbMaster.add(key)
      this.fdbSticky[words.includes('sticky') ? 'add' : 'delete'](key)
      if (!words.includes('self')) return undefined
    }
    const via = after('via')
    const dst = `${after('dst') ?? ''}${via === undefined ? '' : ` via ${via}`}`
    if (verb === 'fdb replace') this.fdbSelf.set(key, [dst])
    else {
      const left = (this.fdbSelf.get(key) ?? []).filter(node => node !== dst)
      if (left.length > 0) this.fdbSelf.set(key, left)
      else if (!this.fdbSelf.delete(key)) return 'No such file or directory'
    }
    return undefined
  }

  #sysctl(args: readonly string[]): CommandResult {
    if (args[0] === '-q') {
      let stderr = ''
      for (const [key = '', value = ''] of args.slice(2).map(arg => arg.split('=')))
        if (this.sysctls.has(key)) this.sysctls.set(key, value)
        else stderr += `sysctl: cannot stat ${key}\n`
      return { code: stderr === '' ? 0 : 1, stdout: '', stderr }
    }
    const lines = args
      .slice(1)
      .flatMap(key => (this.sysctls.has(key) ? [`${key} = ${this.sysctls.get(key)}`] : []))
    return { ...OK, stdout: lines.join('\n') }
  }

  #tc([object, verb, , device = '', direction, ...rest]: readonly string[]): CommandResult {
    if (!this.links.has(device)) return { code: 1, stdout: '', stderr: 'Cannot find device' }
    const key = `${device} ${direction}`
    if (object === 'filter' && verb === 'replace') this.filters.set(key, rest.join(' '))
    return { ...OK, stdout: this.filters.get(key) ?? '' }
  }

  #nft(args: readonly string[], input: string | undefined): CommandResult {
    const none = { code: 1, stdout: '', stderr: 'Error: No such file or directory' }
    const listing = this.listings.get(args.slice(-2).join(' '))
    if (listing !== undefined) return { ...OK, stdout: listing }
    if (args.includes('skein-doctor') || (input ?? '').startsWith('add table ip skein-doctor'))
      return OK
    if (args[0] === 'get') return this.table?.includes(args.at(-2) ?? '') === true ? OK : none
    const isBridge = args.at(-2) === 'bridge' || /^\S+ \S+ bridge /.test(input ?? '')
    const isSealed = (input ?? args.join(' ')).includes(' skein_sealed')
    const model = isSealed ? this.sealed : isBridge ? this.bridge : this.ip
    if (input?.startsWith('list ') === true) return model.list()
    if (input !== undefined) return model.run(input)
    const listed = model.list()
    if (args[0] === 'delete') model.text = undefined
    return args[0] === 'delete' && listed.code === 0 ? OK : listed
  }

  /** Skein's IPv4 table in the format of `nft list table`. */
  get table(): string | undefined {
    return this.ip.text
  }

  set table(text: string | undefined) {
    this.ip.text = text
  }

  get bridgeTable(): string | undefined {
    return this.bridge.text
  }

  set bridgeTable(text: string | undefined) {
    this.bridge.text = text
  }

  #iptables(args: readonly string[]): CommandResult {
    const [, , , , verb, chain = '', ...words] = args
    const rules = { PREROUTING: this.raw, FORWARD: this.forward, 'DOCKER-USER': this.dockerUser }[
      chain
    ]
    if (rules === undefined) return { code: 1, stdout: '', stderr: 'No chain' }
    if (verb === '-S') return { ...OK, stdout: `-N ${chain}\n${rules.join('\n')}\n` }
    const position = verb === '-I' ? Number(words.shift()) : 0
    const rule = ['-A', chain, ...words].join(' ')
    if (verb === '-I') rules.splice(position - 1, 0, rule)
    else if (rules.includes(rule)) rules.splice(rules.indexOf(rule), 1)
    else return { code: 1, stdout: '', stderr: 'Bad rule' }
    return OK
  }
}
