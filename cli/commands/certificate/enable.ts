import { Command } from 'commander'
import { make } from '../../../proto/codec.ts'
import { type AcmeSettings, v1 } from '../../../proto/index.ts'
import { decodeFile } from '../../../services/format/text-file.ts'
import {
  LETS_ENCRYPT,
  LETS_ENCRYPT_TERMS,
  isLetsEncrypt,
  withDirectory,
} from '../../../services/routes/acme-directory.ts'
import type { CommandContext } from '../../context.ts'
import { Failure, usage } from '../../failure.ts'
import { collect } from '../../filters.ts'
import { draftOf } from '../../spec/draft.ts'
import { Flags } from '../../spec/flags.ts'
import { changeProxy, proxySettingsOf } from '../proxy/change.ts'

/** `certificate enable` can be run again to change a setting. Omitted settings are kept. */
export function command(context: CommandContext): Command {
  return new Command('enable')
    .description(
      "Order certificates for public host names from Let's Encrypt or another ACME authority, or change the ACME settings",
    )
    .option('--email <address>', 'contact address of the account (required the first time)')
    .option('--accept-terms', "accept the authority's terms of service")
    .option(
      '--directory <url>',
      'ACME directory URL, letsencrypt or staging (default: letsencrypt)',
    )
    .option('--root <file>', "CA certificate (PEM) of a private authority's HTTPS endpoint")
    .option('--eab-key-id <id>', 'key ID for external account binding')
    .option('--eab-secret <secret>', 'secret that holds the HMAC key for external account binding')
    .option('--dns-hook <job>', "job that sets DNS-01 records; pass '' to remove it")
    .option(
      '--dns-domain <domain>',
      "validate this domain and its subdomains with DNS-01 (repeatable); pass '' to remove all",
      collect,
    )
    .option('--profile <name>', 'certificate profile that the authority offers')
    .option(
      '--skip-dns-check [on]',
      'order even if a name does not resolve to this cluster (true or false)',
    )
    .action((values: Readonly<Record<string, unknown>>) => enable(context, new Flags(values)))
}

async function enable(context: CommandContext, flags: Flags): Promise<void> {
  const rootPem = await readRoot(context, flags.text('root'))
  const api = await context.connect()
  const { acme: before } = proxySettingsOf((await api.control.getCluster({})).cluster)
  const { directoryUrl } = edited(before, flags, rootPem)
  if (directoryUrl !== before?.directoryUrl && !flags.has('acceptTerms'))
    await confirmTerms(context, directoryUrl)
  await changeProxy(api, settings => {
    settings.acme = draftOf({ ...edited(settings.acme, flags, rootPem), directoryUrl })
  })
  context.stdout.write(
    `ACME is enabled with ${directoryUrl}\nTo follow the orders, run: skein certificate ls\n`,
  )
}

function edited(
  before: AcmeSettings | null,
  flags: Flags,
  rootPem: string | undefined,
): AcmeSettings {
  const current = before ?? make(v1.AcmeSettings, { directoryUrl: LETS_ENCRYPT })
  const authority = withDirectory(current, flags.text('directory') ?? current.directoryUrl)
  const email = flags.text('email') ?? current.email
  if (email === '') throw usage('--email is required, so that the authority can contact you')
  const dnsHook = flags.text('dnsHook') ?? current.dnsHook
  const keptDomains = dnsHook === '' ? [] : current.dnsDomains
  return {
    ...authority,
    email,
    rootPem: rootPem ?? authority.rootPem,
    eabKeyId: flags.text('eabKeyId') ?? authority.eabKeyId,
    eabSecret: flags.text('eabSecret') ?? authority.eabSecret,
    profile: flags.text('profile') ?? authority.profile,
    dnsHook,
    dnsDomains: flags.has('dnsDomain') ? flags.list('dnsDomain').filter(Boolean) : keptDomains,
    skipDnsCheck: flags.toggle('skipDnsCheck') ?? current.skipDnsCheck,
  }
}

async function readRoot(context: CommandContext, path?: string): Promise<string | undefined> {
  if (!path) return path
  const bytes = await context.readFile(path)
  const text = decodeFile(bytes)
  if (text.includes('-----BEGIN CERTIFICATE-----')) return text
  throw usage(`--root: ${path} does not contain a PEM certificate`)
}

async function confirmTerms(context: CommandContext, directoryUrl: string): Promise<void> {
  const terms = isLetsEncrypt(directoryUrl)
    ? `at ${LETS_ENCRYPT_TERMS}`
    : 'in that directory, as "termsOfService"'
  context.stderr.write(
    [
      `Skein will create an account at ${directoryUrl}`,
      'and order a certificate for every routed public host name. Public authorities publish these',
      'names in Certificate Transparency logs.',
      `The authority's terms of service are listed ${terms}\n`,
    ].join('\n'),
  )
  const reply = await context.ask('Accept the terms of service? [y/N] ')
  if (/^y(?:es)?$/i.test(reply?.trim() ?? '')) return
  throw new Failure("ACME was not enabled because the authority's terms were not accepted", {
    next: ['read the terms, and run the command again with --accept-terms'],
  })
}
