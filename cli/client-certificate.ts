import { join } from 'node:path'
import { Readable } from 'node:stream'
import { API_NAME_LABEL } from '../proto/certificate.ts'
import { certificateRequest, newKeyPem } from '../proto/csr.ts'
import { CredentialKind, type CredentialSpecInit } from '../proto/index.ts'
import { splitAddress } from '../runtime/address.ts'
import type { Api } from './connection.ts'
import type { CommandContext } from './context.ts'
import { httpsAddress, isHttps } from './contexts/address.ts'

/**
 * Has the cluster issue a client certificate for the Docker CLI, and writes ca.pem, cert.pem and
 * key.pem to `directory`. The private key is generated locally and is never sent to a manager.
 * The managers add the address of this connection to their own certificates.
 * @returns the ID of the new credential
 */
export async function writeClientCertificate(
  context: CommandContext,
  api: Api,
  spec: CredentialSpecInit,
  directory: string,
): Promise<string> {
  const keyPem = newKeyPem()
  const labels = isHttps(api.dockerHost)
    ? { [API_NAME_LABEL]: splitAddress(httpsAddress(api.dockerHost)).host }
    : {}
  const made = await api.access.createCredential({
    spec: {
      ...spec,
      annotations: { ...spec.annotations, labels },
      kind: CredentialKind.CERTIFICATE,
    },
    csrPem: certificateRequest(keyPem),
  })
  const id = made.credential?.id ?? ''
  const files = { 'ca.pem': made.rootPem, 'cert.pem': made.certificatePem, 'key.pem': keyPem }
  try {
    for (const [name, text] of Object.entries(files))
      await context.writePrivateFile(join(directory, name), Readable.from([Buffer.from(text)]), {
        createDirectory: true,
      })
  } catch (error) {
    // Ignore a failure to revoke the certificate, so that the original write error is reported.
    await api.access.removeCredential({ id }).catch(() => undefined)
    throw error
  }
  return id
}
