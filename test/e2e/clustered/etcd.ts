// What both forms of an etcd cluster share: the members etcd1 to etcd3 bind to the address of their
// own name, verify their peers' names with TLS, and are healthy only with a quorum.
import type { Test } from 'tap'
import { stringify } from 'yaml'
import { HOSTS, maintain } from './maintenance.ts'
import { inMember, LabStack, PROJECT } from './stack.ts'

export const MEMBERS = ['etcd1', 'etcd2', 'etcd3']

const peerUrl = (name: string): string => `https://${name}:2380`
/** etcd only binds to addresses. */
const START = `own=$$(getent ahostsv4 $$ETCD_NAME | awk 'NR == 1 { print $$1 }')
exec etcd --listen-peer-urls https://$\${own:?}:2380`

export function etcdService(name: string, volume: string): object {
  return {
    image: 'etcd:3.5',
    command: ['sh', '-c', START],
    restart: 'always',
    environment: {
      ETCD_NAME: name,
      ETCD_DATA_DIR: '/data',
      ETCD_LISTEN_CLIENT_URLS: 'http://0.0.0.0:2379',
      ETCD_ADVERTISE_CLIENT_URLS: `http://${name}:2379`,
      ETCD_INITIAL_ADVERTISE_PEER_URLS: peerUrl(name),
      ETCD_INITIAL_CLUSTER: MEMBERS.map(each => `${each}=${peerUrl(each)}`).join(','),
      ETCD_INITIAL_CLUSTER_STATE: 'new',
      ETCD_PEER_CLIENT_CERT_AUTH: 'true',
      ETCD_PEER_TRUSTED_CA_FILE: '/run/secrets/cert',
      ETCD_PEER_CERT_FILE: '/run/secrets/cert',
      ETCD_PEER_KEY_FILE: '/run/secrets/key',
    },
    secrets: ['cert', 'key'],
    volumes: [`${volume}:/data`],
    healthcheck: { test: ['CMD', 'etcdctl', 'endpoint', 'health'], interval: '2s', retries: 5 },
  }
}

/** @param project the `services` and `volumes` of the Compose file */
export async function maintainEtcd(t: Test, lab: string, project: object): Promise<void> {
  const stack = await LabStack.up(t, lab, 'kv', HOSTS)
  const h1 = stack.cluster.firstHost()
  h1.disk.mkdir(PROJECT)
  const openssl = `openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=peer
    -keyout key.pem -out cert.pem -addext subjectAltName=DNS:${MEMBERS.join(',DNS:')}`
  t.match(await h1.exec(openssl.split(/\s+/), { cwd: PROJECT }), { code: 0 })
  const secrets = { cert: { file: 'cert.pem' }, key: { file: 'key.pem' } }
  const file = stringify({ name: 'kv', ...project, secrets })
  await maintain(t, stack, {
    protocol: 'etcd',
    network: 'kv_default',
    endpoints: MEMBERS,
    files: [file, file.replaceAll('STATE: new', 'STATE: existing')],
    moveFlags: ['--move-data'],
    lostWithHost: 0,
    async replace(lost, survivor) {
      // The first digit of both kv_etcd2.1 and kv_etcd.2.
      const name = `etcd${/\d/.exec(lost.name)?.[0]}`
      const [service] = lost.name.split('.')
      const why = await stack.cluster.skein(h1, 'why', service ?? '')
      t.match(why.stdout, `skein service replace ${service}`, 'why names the command')
      await inMember(
        survivor,
        `etcdctl member remove $(etcdctl member list | grep ${name} | cut -d, -f1)`,
      )
      // etcd's leader drops a membership change until it has applied the previous one, and
      // a change that timed out may still take effect.
      const add = `etcdctl member add ${name} --peer-urls ${peerUrl(name)}`
      await stack.until(`${name} is added`, () =>
        inMember(survivor, `etcdctl member list | grep unstarted || ${add}`),
      )
      await stack.skein(`service replace --yes ${lost.name}`)
    },
  })
}
