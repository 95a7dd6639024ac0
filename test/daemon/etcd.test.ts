// Goal: errors in the etcd options are reported before anything starts.
// Method: parse valid and invalid options with an in-memory file system.
import t from 'tap'
import { resolveConfig } from '../../daemon/config.ts'
import { etcdPlacement } from '../../daemon/member/etcd.ts'
import { MemoryFs } from '../../runtime/fs.ts'

const key = Buffer.alloc(32, 7).toString('base64')

t.test('the options are read and checked', async t => {
  const fs = new MemoryFs()
  await fs.write('key', `${key}\n${key}\n`)
  await fs.write('short', 'AAAA')
  await fs.write('pem', 'a certificate')
  const read = (flags: object) => etcdPlacement(resolveConfig({ ...flags }, {}, undefined), fs)
  t.equal(await read({}), undefined)
  const good = { etcdEndpoints: 'https://a:2379,https://b:2379', etcdDataKeyFile: 'key' }
  t.match(await read({ ...good, etcdUser: 'skein', etcdPasswordFile: 'pem' }), {
    endpoints: ['https://a:2379', 'https://b:2379'],
    prefix: '/skein',
    user: 'skein',
    password: 'a certificate',
    dataKeys: { former: [Buffer.from(key, 'base64')] },
  })
  const placement = await read({ ...good, etcdUser: 'skein', etcdPasswordFile: 'pem' })
  await fs.write('pem', 'changed\n')
  t.equal(await placement?.readPassword?.(), 'changed')
  for (const [flags, message] of [
    [{ etcdEndpoints: 'https://a:1' }, /--etcd-endpoints: requires --etcd-data-key-file/],
    [
      { ...good, etcdDataKeyFile: 'short' },
      /short must contain one base64-encoded 32-byte key per line/,
    ],
    [{ ...good, etcdDataKeyFile: 'none' }, /--etcd-data-key-file: file none does not exist/],
    [{ ...good, etcdEndpoints: 'a:2379' }, /"a:2379" is not a valid endpoint \(for example https:/],
    [{ ...good, etcdEndpoints: 'http://a:1,https://b:1' }, /cannot mix http and https endpoints/],
    [{ ...good, etcdEndpoints: 'http://a:1', etcdCaFile: 'pem' }, /endpoints must use https/],
    [
      { ...good, etcdCertFile: 'pem' },
      /--etcd-cert-file: must be set together with --etcd-cert-key-file/,
    ],
    [{ ...good, etcdUser: 'skein' }, /--etcd-user: must be set together with --etcd-password-file/],
    [{ ...good, etcdPrefix: 'skein/' }, /--etcd-prefix: "skein\/" is not a valid key prefix/],
    [{ etcdDataKeyFile: 'key' }, /--etcd-data-key-file: requires --etcd-endpoints/],
  ] as const) {
    await t.rejects(read(flags), { message })
  }
})
