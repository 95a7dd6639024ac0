// Runs the recording servers on a lab host, and prints one JSON line for everything they receive.
import { serverCertificate } from '../../support/server-certificate.ts'
import { listenHttp, listenSmtp } from './servers.ts'

const [address = ''] = process.argv.slice(2)
const print = (record: object): void => void process.stdout.write(`${JSON.stringify(record)}\n`)
const { rootPem, certificatePem: cert, keyPem: key } = await serverCertificate(address)
const http = await listenHttp(address, request => print({ request }))
const smtp = await listenSmtp(address, mail => print({ mail }), { cert, key })
print({ ready: { httpPort: http.port, smtpPort: smtp.port, rootPem } })
