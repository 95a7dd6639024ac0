// Scenarios for `proxy` and `certificate`. The only host name is private, so nothing is ordered.
import { type CommandScenario, scenario } from './scenario.ts'

const HOST = 'console.test'
const ACME = '--email ops@example.test --directory https://127.0.0.1:14000/dir'

export const CERTIFICATES: readonly CommandScenario[] = [
  scenario('proxy update', async c => {
    await c.ok(`--console-host ${HOST} --idle-timeout 2m --access-log errors`, /^Proxy updated/)
    await c.fails('--http-port 443', /must be different/)
    await c.misused('', /no settings/)
  }),
  scenario('proxy status', async c => {
    await c.ok('', /Console host: +console\.test\n.*NODE +STATE/s)
    await c.failsWithoutDaemon()
  }),
  scenario('certificate ls', async c => {
    await c.until('certificate ls', /console\.test +cluster +valid/)
    await c.ok('--format json', /"Name":"console\.test"/)
    await c.failsWithoutDaemon()
  }),
  scenario('certificate authority', async c => {
    await c.ok('', /^-----BEGIN CERTIFICATE-----\n/)
    await c.failsWithoutDaemon()
  }),
  scenario('certificate renew', async c => {
    await c.ok(HOST, /^console\.test\n/)
    await c.fails('unknown.test', /not found/)
  }),
  scenario('certificate enable', async c => {
    await c.fails(ACME, /--accept-terms/)
    await c.ok(`${ACME} --accept-terms`, /^ACME is enabled/)
  }),
  scenario('certificate disable', async c => {
    await c.ok('', /^ACME is disabled/)
    await c.failsWithoutDaemon()
  }),
  scenario('certificate rm', async c => {
    await c.fails(HOST, /is in use/)
    await c.skein(['proxy', 'update', '--console-host', '', '--idle-timeout', '0s'])
    await c.ok(HOST, /^console\.test\n$/)
  }),
]
