// Runs pebble, Let's Encrypt's test authority, and its DNS server, on loopback or on a lab host.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { freePort } from '../daemon/node-fixture.ts'
import { serverCertificate } from '../support/server-certificate.ts'
import { LabError } from './errors.ts'
import type { Host } from './host.ts'
import { pebblePrograms, type PebbleVersion } from './pebble-versions.ts'
import { startProgram } from './program.ts'
import { runOk } from './run.ts'
import { waitFor } from './wait.ts'

const START_TIMEOUT_MS = 60_000

export interface PebbleOptions {
  readonly version: PebbleVersion
  /** The lab host to run on. Defaults to this machine's loopback interface. */
  readonly host?: Host
  /** The port on which HTTP-01 challenges are validated. Defaults to 80. */
  readonly httpPort?: number
  /** The port of the DNS server. Use 53 to list the server in a resolv.conf. */
  readonly dnsPort?: number
  readonly rejectedNoncesPercent?: number
  /** If set, accounts require an external binding with one of these base64url keys, by key ID. */
  readonly externalAccounts?: Readonly<Record<string, string>>
}

export interface Pebble {
  readonly directoryUrl: string
  /** Verifies the authority's HTTPS endpoint. */
  readonly rootPem: string
  /** The host:port of the DNS server that the authority uses. It starts without records. */
  readonly dnsServer: string
  /** Returns the root of the issued certificates. */
  issuingRoot(): Promise<string>
  /** Returns the number of orders that were created. */
  orders(): number
  output(): string
  addAddresses(name: string, addresses: readonly string[]): Promise<void>
  addText(name: string, value: string): Promise<void>
  clearText(name: string): Promise<void>
  stop(): Promise<void>
}

/** Starts the authority and resolves once it responds. The caller must stop it. */
export async function startPebble(options: PebbleOptions): Promise<Pebble> {
  const { host, version } = options
  const command = await pebblePrograms(version, () => undefined)
  const address = host?.address ?? '127.0.0.1'
  const endpoint = async (port?: number): Promise<string> =>
    `${address}:${port ?? (await freePort())}`
  const [api, admin, records] = [await endpoint(), await endpoint(), await endpoint()]
  const dnsServer = await endpoint(options.dnsPort)
  const dir = mkdtempSync(join(host?.dir ?? tmpdir(), 'pebble-'))
  const rootPem = await writeConfig(dir, address, { api, admin }, options)
  const onHost = (argv: readonly string[]): readonly string[] => host?.command(argv) ?? argv
  const curl = (...args: string[]): Promise<string> =>
    runOk(onHost(['curl', '-fsS', '--noproxy', '*', '--cacert', join(dir, 'root.pem'), ...args]))
  const edit = async (action: string, body: object): Promise<void> =>
    void (await curl('-d', JSON.stringify(body), `http://${records}/${action}`))

  const unused = ['http01', 'https01', 'tlsalpn01', 'defaultIPv4', 'defaultIPv6']
  if (version === '2.6') unused.push('doh')
  const dnsFlags = [`-dns01=${dnsServer}`, `-management=${records}`, ...unused.map(f => `-${f}=`)]
  const flags = [`-config=${join(dir, 'config.json')}`, `-dnsserver=${dnsServer}`]
  const dns = startProgram(onHost([...command('pebble-challtestsrv'), ...dnsFlags]), {})
  const authority = startProgram(onHost([...command('pebble'), ...flags]), {
    PEBBLE_VA_NOSLEEP: '1',
    PEBBLE_AUTHZREUSE: '0',
    PEBBLE_WFE_NONCEREJECT: String(options.rejectedNoncesPercent ?? 0),
  })
  const pebble: Pebble = {
    directoryUrl: `https://${api}/dir`,
    rootPem,
    dnsServer,
    issuingRoot: () => curl(`https://${admin}/roots/0`),
    orders: () => authority.output().match(/Added order /g)?.length ?? 0,
    output: () => authority.output() + dns.output(),
    addAddresses: (name, addresses) => edit('add-a', { host: name, addresses }),
    addText: (name, value) => edit('set-txt', { host: `${name}.`, value }),
    clearText: name => edit('clear-txt', { host: `${name}.` }),
    async stop() {
      await Promise.all([authority.stop(), dns.stop()])
      rmSync(dir, { recursive: true, force: true })
    },
  }
  const responds = (): Promise<boolean> =>
    Promise.all([curl(pebble.directoryUrl), pebble.clearText('ready.test')]).then(
      () => true,
      () => false,
    )
  if (await waitFor(responds, START_TIMEOUT_MS, 100)) return pebble
  await pebble.stop()
  throw new LabError(`pebble ${version} did not start:\n${pebble.output()}`)
}

/** @returns the root of the HTTPS certificate */
async function writeConfig(
  dir: string,
  address: string,
  listen: { readonly api: string; readonly admin: string },
  { httpPort = 80, externalAccounts }: PebbleOptions,
): Promise<string> {
  const { rootPem, certificatePem, keyPem } = await serverCertificate(address)
  const pebble = {
    listenAddress: listen.api,
    managementListenAddress: listen.admin,
    certificate: join(dir, 'certificate.pem'),
    privateKey: join(dir, 'key.pem'),
    httpPort,
    externalAccountBindingRequired: externalAccounts !== undefined,
    externalAccountMACKeys: externalAccounts,
    retryAfter: { authz: 1, order: 1 },
  }
  writeFileSync(join(dir, 'root.pem'), rootPem)
  writeFileSync(pebble.certificate, certificatePem)
  writeFileSync(pebble.privateKey, keyPem, { mode: 0o600 })
  writeFileSync(join(dir, 'config.json'), JSON.stringify({ pebble }))
  return rootPem
}
