// Mail and DNS servers in a lab that record what reaches them, and a client that writes to them.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Host } from '../../lab/lab.ts'
import { eventually, type LabContainer } from '../isolation/containers.ts'

const PRINT = 'const print = data => console.log(String(data).trim())'
/** Each prints the messages or names that it receives. */
const SERVERS = {
  mail: `${PRINT}
dgram.createSocket("udp6").on("message", print).bind(25)
net.createServer(socket => socket.on("data", print).on("error", () => {}))
  .listen(25, "::", () => print("listening"))`,
  dns: `${PRINT}
const socket = dgram.createSocket("udp4").bind(53, () => print("listening"))
socket.on("message", (query, { port, address }) => {
  print(query.toString("latin1", 13, query.indexOf(0, 12)).replace(/[^!-~]/g, "."))
  query.write("8183", 2, "hex")
  socket.send(query, port, address)
})`,
}

const CLIENT = `const [, tag, ...targets] = process.argv
for (const [kind, name, host] of targets.map(each => each.split("="))) {
  const text = protocol => tag + "." + name + "." + protocol
  if (kind === "dns") {
    const resolver = new dns.Resolver()
    resolver.setServers([host])
    resolver.resolve4(text("dns"), () => {})
    continue
  }
  dgram.createSocket(host.includes(":") ? "udp6" : "udp4").send(text("udp"), 25, host, () => {})
  net.connect(25, host).on("error", () => {}).end(text("tcp"))
}
setTimeout(process.exit, 2500)`

/** Addresses, by a name that appears in the messages that they receive. */
export interface OutsideTargets {
  readonly mail?: Readonly<Record<string, string>>
  readonly dns?: Readonly<Record<string, string>>
}

export class OutsideServers {
  readonly #logs: string[] = []

  /** Starts a server on all addresses of the host. */
  async start(host: Host, kind: keyof typeof SERVERS): Promise<void> {
    const logFile = join(host.dir, `outside-${this.#logs.length}.log`)
    this.#logs.push(logFile)
    await host.spawn([process.execPath, '-e', SERVERS[kind]], { logFile })
    await eventually('the server listens', async () => lines(logFile).includes('listening'))
  }

  /** Returns the distinct messages that start with `tag`, without it. */
  received(tag: string): readonly string[] {
    const own = this.#logs.flatMap(lines).filter(line => line.startsWith(`${tag}.`))
    return [...new Set(own.map(line => line.slice(tag.length + 1)))].sort()
  }
}

function lines(file: string): readonly string[] {
  return readFileSync(file, 'utf8').split('\n')
}

/**
 * Writes to each target from a container's network namespace.
 * @returns what `received(tag)` lists if everything arrives
 */
export async function sendOutside(
  from: LabContainer,
  tag: string,
  { mail = {}, dns = {} }: OutsideTargets,
): Promise<readonly string[]> {
  const targets = Object.entries({ mail, dns }).flatMap(([kind, addresses]) =>
    Object.entries(addresses).map(([name, address]) => `${kind}=${name}=${address}`),
  )
  await from.sh(`${process.execPath} -e '${CLIENT}' ${tag} ${targets.join(' ')}`)
  return [
    ...Object.keys(mail).flatMap(name => [`${name}.tcp`, `${name}.udp`]),
    ...Object.keys(dns).map(name => `${name}.dns`),
  ].sort()
}
