import { Command } from 'commander'
import type { ProxySettings } from '../../../proto/index.ts'
import { normalizeCidr } from '../../../services/routes/normalize.ts'
import { ACCESS_LOG_MODES } from '../../../services/routes/settings.ts'
import type { CommandContext } from '../../context.ts'
import { noSettings, usage } from '../../failure.ts'
import { collect } from '../../filters.ts'
import type { MutableMessage } from '../../spec/draft.ts'
import { Flags, flagOf } from '../../spec/flags.ts'
import { without } from '../../spec/lists.ts'
import { changeProxy } from './change.ts'

const MAX_PORT = 65_535

/** `proxy update` leaves the settings whose flags are omitted unchanged. */
export function command(context: CommandContext): Command {
  return new Command('update')
    .description("Update the proxy's settings on all nodes")
    .option('--constraint-add <expr>', 'serve routes only on matching nodes (repeatable)', collect)
    .option('--constraint-rm <expr>', 'remove a constraint (repeatable)', collect)
    .option('--http-port <port>', 'port for HTTP (default: 80)')
    .option('--https-port <port>', 'port for HTTPS (default: 443)')
    .option(
      '--trusted-proxy-add <cidr>',
      'keep the X-Forwarded-* headers of requests from these addresses (repeatable)',
      collect,
    )
    .option('--trusted-proxy-rm <cidr>', 'remove a trusted proxy (repeatable)', collect)
    .option(
      '--proxy-protocol-add <cidr>',
      'require the PROXY protocol on connections from these addresses (repeatable)',
      collect,
    )
    .option('--proxy-protocol-rm <cidr>', 'remove a PROXY protocol source (repeatable)', collect)
    .option('--idle-timeout <duration>', 'close connections that are idle this long (default: 10m)')
    .option(
      '--access-log <mode>',
      'requests to record: all, errors (also slow ones; the default) or off',
    )
    .option(
      '--read-labels [on]',
      'derive routes from Traefik labels and VIRTUAL_HOST (true or false)',
    )
    .option(
      '--floating-address <ip>',
      "IPv4 address that one serving node holds at a time; pass '' to remove it",
    )
    .option(
      '--console-host <name>',
      "host name for which the console and remote API use a managed certificate; pass '' to remove it",
    )
    .action(async (values: Readonly<Record<string, unknown>>) => {
      if (Object.keys(values).length === 0) throw noSettings('proxy')
      await changeProxy(await context.connect(), settings => edit(settings, new Flags(values)))
      context.stdout.write('Proxy updated.\n')
    })
}

function edit(settings: MutableMessage<ProxySettings>, flags: Flags): void {
  settings.constraints = editedList(settings.constraints, flags, 'constraint', text => text.trim())
  settings.trustedProxies = editedList(
    settings.trustedProxies,
    flags,
    'trustedProxy',
    normalizeCidr,
  )
  settings.proxyProtocolSources = editedList(
    settings.proxyProtocolSources,
    flags,
    'proxyProtocol',
    normalizeCidr,
  )
  settings.httpPort = flags.number('httpPort', 1, MAX_PORT) ?? settings.httpPort
  settings.httpsPort = flags.number('httpsPort', 1, MAX_PORT) ?? settings.httpsPort
  settings.idleTimeoutMs = flags.durationMs('idleTimeout') ?? settings.idleTimeoutMs
  settings.accessLog = accessLogOf(flags) ?? settings.accessLog
  settings.readLabels = flags.toggle('readLabels') ?? settings.readLabels
  settings.floatingAddress = flags.text('floatingAddress') ?? settings.floatingAddress
  settings.consoleHost = flags.text('consoleHost') ?? settings.consoleHost
}

function accessLogOf(flags: Flags): string | undefined {
  const mode = flags.text('accessLog')?.trim().toLowerCase()
  if (mode === undefined || ACCESS_LOG_MODES.some(known => known === mode)) return mode
  throw usage(`invalid --access-log ${JSON.stringify(mode)}: expected all, errors or off`)
}

function editedList(
  before: readonly string[],
  flags: Flags,
  name: string,
  normalize: (text: string) => string,
): string[] {
  const removed = flags.removed(name).map(text => normalize(text))
  const kept = without(`${flagOf(name)}-rm`, before, removed, entry => entry, 'proxy')
  return [...kept, ...flags.added(name)]
}
