// Goal: the files that openssl writes are accepted as a certificate and key, or rejected with the
// cause.
// Method: create the files with the openssl command, as users do.
import { execFileSync } from 'node:child_process'
import t from 'tap'
import { parseCertificateBundle } from '../../../../manager/nodes/ca/site-bundle.ts'

const HOST = 'shop.example.com'
const cwd = t.testdir()
const openssl = (args: string): Buffer =>
  execFileSync('openssl', args.split(' '), { cwd, stdio: 'pipe' })
const parse = (...parts: readonly Buffer[]) => parseCertificateBundle(parts, HOST, Date.now())

openssl('ecparam -name prime256v1 -genkey -out site.key')
openssl(`req -x509 -key site.key -subj /CN=site -addext subjectAltName=DNS:${HOST} -out site.crt`)
const crt = openssl('x509 -in site.crt')
const key = openssl('pkey -in site.key')

t.test('ignores descriptions and curve parameters', async t => {
  const expected = { chainPem: crt.toString(), keyPem: key.toString() }
  t.has(parse(openssl('x509 -text -in site.crt'), key), expected)
  t.has(parse(openssl('ecparam -name prime256v1'), openssl('ec -in site.key'), crt), expected)
})

t.test('rejects other formats with the cause', async t => {
  const cases: readonly [RegExp, readonly Buffer[]][] = [
    [/binary format/, [openssl('pkcs12 -export -in site.crt -inkey site.key -passout pass:')]],
    [/PKCS #7/, [openssl('crl2pkcs7 -nocrl -certfile site.crt'), key]],
    [/only a certificate request/, [openssl('req -new -key site.key -subj /CN=a'), key]],
  ]
  for (const [message, parts] of cases)
    t.throws(() => parse(...parts), { code: 'InvalidArgument', message }, String(message))
})
