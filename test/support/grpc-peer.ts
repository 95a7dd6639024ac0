// Usage: `grpc-peer serve PORT`, or `grpc-peer call HOST ROOT_PEM`, which calls the route of HOST
// through this host's proxy and prints the distinct results. Tests bundle it to run it in a lab.
import { EchoClient, resultsOf, startEchoServer } from './grpc-echo.ts'
import { openSlowLink } from './slow-link.ts'

async function call(host: string, rootPem: string): Promise<void> {
  const link = await openSlowLink(443, 20)
  const client = new EchoClient(link.port, host, rootPem)
  const replies = await resultsOf(5, 8, () => client.call(10, 50_000))
  const chats = await resultsOf(1, 4, () => client.converse(30, 1024))
  console.log(JSON.stringify({ replies, chats }))
  client.close()
  link.close()
}

const [mode, target = '', rootPem = ''] = process.argv.slice(2)
void (mode === 'serve' ? startEchoServer({ address: `0.0.0.0:${target}` }) : call(target, rootPem))
