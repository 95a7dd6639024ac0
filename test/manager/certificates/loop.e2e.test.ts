// Goal: the site certificates that the leader signs pass strict X.509 validation.
// Method: run the loop in virtual time with real keys, and verify the results with openssl.
import { isIP } from 'node:net'
import t from 'tap'
import { execFileSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import {
  type Verifier,
  checkFallback,
  checkPrivateNames,
  checkRenewedRoot,
} from './signing-checks.ts'

const cwd = t.testdir()

const verify: Verifier = (rootPem, chainPem, host, nowMs) => {
  writeFileSync(join(cwd, 'root.pem'), rootPem)
  const name = `${isIP(host) ? '-verify_ip' : '-verify_hostname'} ${host}`
  const at = Math.floor(nowMs / 1000)
  const args = `verify -x509_strict -purpose sslserver -CAfile root.pem -attime ${at} ${name}`
  return execFileSync('openssl', args.split(' '), { cwd, input: chainPem }).includes('OK')
}

t.test('signs private names, and renews them after 60 of 90 days', t =>
  checkPrivateNames(t, verify),
)

t.test('the old and the renewed root both verify new certificates', t =>
  checkRenewedRoot(t, verify),
)

t.test('the proxies get a fallback certificate that covers routed addresses', t =>
  checkFallback(t, verify),
)
