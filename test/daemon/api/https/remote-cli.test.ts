// Goal: a large gRPC request is decoded only for a user who has the method's permission.
// Method: send an invalid message, which is reported as invalid only if it is decoded.
import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import { Client, Metadata, credentials, status } from '@grpc/grpc-js'
import t from 'tap'
import { startHttpsApi } from './fixture.ts'

t.test('a large request is authorized before it is decoded', async t => {
  const { command, close, tokenOf, noted } = await startHttpsApi(t)
  const server = createServer(command)
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const { port } = server.address() as AddressInfo
  const client = new Client(`127.0.0.1:${port}`, credentials.createInsecure(), {
    'grpc.enable_http_proxy': 0,
  })
  t.teardown(() => {
    client.close()
    close()
    server.close()
  })
  const send = async (role: string): Promise<unknown> => {
    const metadata = new Metadata()
    metadata.set('authorization', `Bearer ${await tokenOf(role, role)}`)
    const raw = (bytes: Buffer): Buffer => bytes
    return new Promise(resolve => {
      client.makeUnaryRequest(
        '/skein.v1.Control/DeployStack',
        raw,
        raw,
        Buffer.alloc(100_000, 0xff),
        metadata,
        error => resolve(error?.code),
      )
    })
  }
  t.equal(await send('viewer'), status.PERMISSION_DENIED)
  t.match(noted.at(-1), { who: 'viewer', action: 'Control.deployStack' })
  t.equal(await send('deployer'), status.INVALID_ARGUMENT)
})
