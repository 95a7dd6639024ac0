// Normalizes and validates the cluster's proxy settings, without looking at other objects.
import type { AcmeSettings, ProxySettings } from '../../proto/index.ts'
import { parseConstraint } from '../constraint/parse.ts'
import { tryIpToNumber } from '../net/ip.ts'
import { canonicalCidr } from '../net/ranges.ts'
import { type FailValidation, within } from '../spec/check.ts'
import { hostNameProblem } from './hosts.ts'
import { normalizeHost } from './address.ts'
import { normalizeCidr } from './normalize.ts'
import { ACCESS_LOG_MODES, HTTPS_PORT, HTTP_PORT } from './settings.ts'

const MAX_PORT = 65_535
const MAX_ENTRIES = 1_000
const MAX_TEXT = 500
const MIN_IDLE_MS = 1_000
/** HAProxy's timeouts are limited to 2^31 - 1 ms. */
const MAX_IDLE_MS = 24 * 24 * 3_600_000
const EMAIL = /^[\w.!$&'*+=^{|}~-]+@[a-z\d-]+(?:\.[a-z\d-]+)+$/i
/** The first octets of "this network", loopback, multicast and reserved addresses. */
const NOT_UNICAST = /^(?:0|127|22[4-9]|2[3-5]\d)\./

export function normalizeProxySettings({ acme, ...settings }: ProxySettings): ProxySettings {
  return {
    ...settings,
    constraints: unique(settings.constraints, text => text.trim()),
    proxyProtocolSources: unique(settings.proxyProtocolSources, normalizeCidr),
    trustedProxies: unique(settings.trustedProxies, normalizeCidr),
    accessLog: settings.accessLog.trim().toLowerCase(),
    floatingAddress: settings.floatingAddress.trim(),
    consoleHost: normalizeHost(settings.consoleHost),
    acme: acme && {
      ...acme,
      directoryUrl: acme.directoryUrl.trim(),
      email: acme.email.trim().replace(/(?<=@).*/, normalizeHost),
      dnsDomains: unique(acme.dnsDomains, text => normalizeHost(text).replace(/^\*\./, '')),
    },
  }
}

function unique(texts: readonly string[], normalize: (text: string) => string): string[] {
  return [...new Set(texts.map(text => normalize(text)))]
}

export function validateProxySettings(settings: ProxySettings, fail: FailValidation): void {
  const { httpPort, httpsPort, idleTimeoutMs, floatingAddress, consoleHost, acme } = settings
  checkList('constraints', settings.constraints, parseConstraint, fail)
  checkList('PROXY protocol sources', settings.proxyProtocolSources, canonicalCidr, fail)
  checkList('trusted proxies', settings.trustedProxies, canonicalCidr, fail)
  if (Math.max(httpPort, httpsPort) > MAX_PORT) fail('ports', `must be at most ${MAX_PORT}`)
  if ((httpPort || HTTP_PORT) === (httpsPort || HTTPS_PORT))
    fail('ports', `the HTTP and HTTPS ports must be different (both are ${httpPort || HTTP_PORT})`)
  if (idleTimeoutMs !== 0 && (idleTimeoutMs < MIN_IDLE_MS || idleTimeoutMs > MAX_IDLE_MS))
    fail('idle timeout', 'must be between 1s and 576h, or 0s for the default')
  if (!['', ...ACCESS_LOG_MODES].includes(settings.accessLog))
    fail('access log', 'must be all, errors or off')
  const isUnicast =
    tryIpToNumber(floatingAddress) !== undefined && !NOT_UNICAST.test(floatingAddress)
  if (floatingAddress !== '' && !isUnicast)
    fail(
      'floating address',
      `"${floatingAddress}" is not a unicast IPv4 address without a prefix length (for example 192.168.1.50)`,
    )
  if (consoleHost !== '') within(fail, 'console host', () => requireDnsName(consoleHost))
  if (acme) validateAcme(acme, fail)
}

function validateAcme(acme: AcmeSettings, fail: FailValidation): void {
  const { directoryUrl, email, eabKeyId, eabSecret, profile, dnsHook, dnsDomains } = acme
  const texts = { directory: directoryUrl, email, 'EAB key ID': eabKeyId, profile }
  for (const [name, text] of Object.entries(texts))
    if (text.length > MAX_TEXT || /[^!-~]/.test(text))
      fail(`ACME ${name}`, `must be at most ${MAX_TEXT} ASCII characters, without spaces`)
  // Every user can view the settings, so the URL must not contain a password.
  if (!/^https:\/\/[^/@]+(?:\/|$)/i.test(directoryUrl) || !URL.canParse(directoryUrl))
    fail('ACME directory', 'must be an https:// URL without a user name or password')
  if (email !== '' && !EMAIL.test(email))
    fail('ACME email', `"${email}" is not a valid address (for example ops@example.com)`)
  if ((eabKeyId === '') !== (eabSecret === ''))
    fail('external account binding', 'requires both --eab-key-id and --eab-secret')
  checkList('DNS domains', dnsDomains, requireDnsName, fail)
  if (dnsDomains.length > 0 && dnsHook === '')
    fail('DNS domains', 'require a job that sets the DNS records; specify it with --dns-hook')
}

function checkList(
  path: string,
  texts: readonly string[],
  check: (text: string) => unknown,
  fail: FailValidation,
): void {
  if (texts.length > MAX_ENTRIES) fail(path, `has ${texts.length} entries (limit ${MAX_ENTRIES})`)
  for (const text of texts) {
    if (text.length > MAX_TEXT) fail(path, `an entry is longer than ${MAX_TEXT} characters`)
    within(fail, path, () => void check(text))
  }
}

function requireDnsName(name: string): void {
  const isAddress = tryIpToNumber(name) !== undefined
  const problem = isAddress ? `${name} is an IP address; use a host name` : hostNameProblem(name)
  if (problem !== undefined) throw new Error(problem)
}
