// The cryptography of ACME: account keys, signed requests and certificate requests.
import 'reflect-metadata'
import { createHmac, createPublicKey, hash, type KeyObject, sign } from 'node:crypto'
import * as x509 from '@peculiar/x509'
import { SIGNATURE, signingKey } from '../../nodes/ca/root.ts'

const COMMON_NAME_MAX = 64

/** A JSON Web Signature in the flattened serialization. */
interface Jws {
  readonly protected: string
  readonly payload: string
  readonly signature: string
}

/** Returns the public key, with its members in the order that a thumbprint requires (RFC 7638). */
export function publicJwk(keyPem: string): object {
  const { crv, kty, x, y } = createPublicKey(keyPem).export({ format: 'jwk' })
  return { crv, kty, x, y }
}

/** @param payload undefined for a POST-as-GET request */
export function signRequest(key: KeyObject, header: object, payload: object | undefined): Jws {
  return jws({ alg: 'ES256', ...header }, payload, input =>
    sign('sha256', input, { key, dsaEncoding: 'ieee-p1363' }),
  )
}

/** Binds an account key to an account that the operator has with the authority. */
export function externalBinding(
  keyPem: string,
  url: string,
  { keyId, hmacKey }: { readonly keyId: string; readonly hmacKey: Uint8Array },
): Jws {
  return jws({ alg: 'HS256', kid: keyId, url }, publicJwk(keyPem), input =>
    createHmac('sha256', hmacKey).update(input).digest(),
  )
}

export function keyAuthorizationOf(accountKeyPem: string, token: string): string {
  return `${token}.${digestOf(JSON.stringify(publicJwk(accountKeyPem)))}`
}

/** Returns the SHA-256 digest in base64url. */
export function digestOf(text: string): string {
  return hash('sha256', text, 'base64url')
}

/** Returns a CSR for one name, as base64url DER. */
export async function certificateRequest(name: string, keyPem: string): Promise<string> {
  const spki = createPublicKey(keyPem).export({ type: 'spki', format: 'der' })
  const request = await x509.Pkcs10CertificateRequestGenerator.create({
    name: name.length <= COMMON_NAME_MAX ? [{ CN: [name] }] : [],
    keys: {
      privateKey: await signingKey(keyPem),
      publicKey: await crypto.subtle.importKey('spki', spki, SIGNATURE, true, ['verify']),
    },
    signingAlgorithm: SIGNATURE,
    extensions: [new x509.SubjectAlternativeNameExtension([{ type: 'dns', value: name }])],
  })
  return Buffer.from(request.rawData).toString('base64url')
}

function jws(header: object, content: object | undefined, signer: (input: Buffer) => Buffer): Jws {
  const encode = (value: object): string => Buffer.from(JSON.stringify(value)).toString('base64url')
  const [head, payload] = [encode(header), content ? encode(content) : '']
  const signature = signer(Buffer.from(`${head}.${payload}`)).toString('base64url')
  return { protected: head, payload, signature }
}
