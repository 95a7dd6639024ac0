// A local S3 server (rclone) behind a proxy that records and delays each request.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync } from 'node:fs'
import { createServer, request } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import type { Test } from 'tap'
import { rcloneWithS3 } from '../lab/conda.ts'

export interface DelayedS3 {
  /** restic's address for the bucket. */
  readonly address: string
  /** The directory that stores the bucket. */
  readonly directory: string
  readonly environment: Readonly<Record<string, string>>
  /** The method and path of each request. */
  readonly requests: string[]
  delayMs: number
}

export async function delayedS3(t: Pick<Test, 'teardown'>, root: string): Promise<DelayedS3> {
  const directory = join(root, 'backups')
  mkdirSync(directory, { recursive: true })
  const flags = ['--addr=127.0.0.1:0', '--auth-key=test-key,test-secret']
  const rclone = spawn(await rcloneWithS3(console.error), ['serve', 's3', root, ...flags])
  t.teardown(() => rclone.kill('SIGKILL'))
  const port = await new Promise<string>((resolve, reject) => {
    rclone.once('exit', code => reject(new Error(`rclone exited with code ${code}`)))
    rclone.stderr.on('data', chunk => {
      const found = /127\.0\.0\.1:(\d+)/.exec(String(chunk))?.[1]
      if (found !== undefined) resolve(found)
    })
  })
  const proxy = createServer((incoming, response) => {
    const { method, url: path, headers } = incoming
    s3.requests.push(`${method} ${path}`)
    setTimeout(() => {
      const forwarded = request({ host: '127.0.0.1', port, method, path, headers }, answer =>
        answer.pipe(response.writeHead(answer.statusCode ?? 502, answer.headers)),
      )
      incoming.pipe(forwarded).on('error', () => response.destroy())
    }, s3.delayMs)
  })
  await once(proxy.listen(0, '127.0.0.1'), 'listening')
  t.teardown(() => proxy.close().closeAllConnections())
  const s3: DelayedS3 = {
    address: `s3:http://127.0.0.1:${(proxy.address() as AddressInfo).port}/backups`,
    directory,
    environment: { AWS_ACCESS_KEY_ID: 'test-key', AWS_SECRET_ACCESS_KEY: 'test-secret' },
    requests: [],
    delayMs: 0,
  }
  return s3
}
