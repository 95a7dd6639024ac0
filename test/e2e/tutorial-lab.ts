// What the tutorial's reader has at the start: three fresh Debian 13 hosts with the package file, a
// laptop, a domain name and a bucket. The lab's client host is the laptop, and also runs the public
// services: Pebble for Let's Encrypt and the name servers, and rclone for the S3 provider.
import { appendFileSync } from 'node:fs'
import { join } from 'node:path'
import { DEPENDS, RECOMMENDS } from '../../deploy/package/debian.ts'
import { rcloneWithS3 } from '../lab/conda.ts'
import { DEBIAN_13, debianRoot } from '../lab/debian-root.ts'
import type { Host, Lab } from '../lab/lab.ts'
import { type Pebble, startPebble } from '../lab/pebble.ts'
import { DebianHost } from '../support/debian-host.ts'
import { builtPackages } from '../support/packages.ts'
import { serverCertificate } from '../support/server-certificate.ts'

export const SITE = 'shop.example.com'
export const S3_HOST = 's3.example.com'
/** The bucket's directory on the client host. */
export const BUCKET = '/srv/s3/my-bucket'
export const LAPTOP_HOME = '/home/reader'
/** The root of the site's certificates, on the laptop. */
export const SITE_ROOT = `${LAPTOP_HOME}/root.pem`

/**
 * Restores Debian's default for recommended packages, and registers the lab's engine and kernel
 * with dpkg. Debian's engine recommends its CLI, which in turn recommends Buildx.
 */
const PREPARE_APT = `echo 'APT::Install-Recommends "true";' > /etc/apt/apt.conf.d/zz-recommends
  mkdir -p /tmp/engine/DEBIAN
  printf 'Package: docker-ce\\nVersion: 1\\nArchitecture: all\\nMaintainer: lab\\nDescription: engine\\n' > /tmp/engine/DEBIAN/control
  echo 'Provides: wireguard-modules (= 1.0.0)' >> /tmp/engine/DEBIAN/control
  dpkg-deb --build /tmp/engine && dpkg -i /tmp/engine.deb
  apt-get install docker-cli`

export interface TutorialLab {
  readonly systems: readonly DebianHost[]
  /** The caller must stop it. */
  readonly pebble: Pebble
  /** Adds A records for these hosts to the site's name. */
  readonly addRecords: (hosts: readonly Host[]) => Promise<void>
  /** Changes the two commands of the page that need the internet. */
  readonly adapt: (command: string) => string
}

export async function prepareTutorial(lab: Lab, log: (line: string) => void): Promise<TutorialLab> {
  const { client } = lab
  const root = await debianRoot([...DEPENDS, ...RECOMMENDS], log, DEBIAN_13)
  const packages = await builtPackages()
  const s3RootPem = await startS3(client, log)
  const pebble = await startPebble({ version: '2.6', host: client, dnsPort: 53 })
  await pebble.addAddresses(S3_HOST, [client.address])
  client.disk.write(SITE_ROOT, await pebble.issuingRoot())

  const systems = await Promise.all(
    lab.hosts.map(async host => {
      const system = await DebianHost.on(host, root, packages, { withEngineData: true })
      await system.run(`${PREPARE_APT}; mkdir -p /etc/ssl/certs`)
      await system.write('/etc/resolv.conf', `nameserver ${client.address}\n`)
      await system.write('/etc/pebble.pem', pebble.rootPem)
      await system.write('/etc/ssl/certs/s3.pem', s3RootPem)
      return system
    }),
  )

  async function addRecords(hosts: readonly Host[]): Promise<void> {
    const addresses = hosts.map(host => host.address)
    await pebble.addAddresses(SITE, addresses)
    appendFileSync(join(client.dir, 'etc/hosts'), addresses.map(ip => `${ip} ${SITE}\n`).join(''))
  }

  function adapt(command: string): string {
    // The lab has no package mirror. Its package lists and dependencies are already downloaded.
    if (command.startsWith('apt update')) return command.replace('apt update && ', '')
    if (command.startsWith('skein certificate enable'))
      return `${command} --directory ${pebble.directoryUrl} --root /etc/pebble.pem`
    return command
  }

  await addRecords([lab.host('h1')])
  return { systems, pebble, addRecords, adapt }
}

/**
 * Serves the bucket on HTTPS, with the access key that the page shows.
 * @returns the root of the server's certificate
 */
async function startS3(host: Host, log: (line: string) => void): Promise<string> {
  const { rootPem, certificatePem, keyPem } = await serverCertificate(S3_HOST)
  host.disk.mkdir(BUCKET)
  host.disk.write('/srv/s3.pem', certificatePem)
  host.disk.write('/srv/s3.key', keyPem)
  const serve = [await rcloneWithS3(log), 'serve', 's3', '/srv/s3', '--addr', `${host.address}:443`]
  const tls = ['--cert', '/srv/s3.pem', '--key', '/srv/s3.key']
  await host.spawn([...serve, ...tls, '--auth-key', 'your-key-id,your-secret-key'], {
    logFile: join(host.dir, 'rclone.log'),
  })
  return rootPem
}
