// A client of etcd's JSON gateway.
import { type KeyStore, REQUEST_TIMEOUT_MS } from './store.ts'

export function etcdStore(addresses: readonly string[]): KeyStore {
  let failures = 0
  const call = async (method: string, body: object, timeoutMs: number): Promise<unknown> => {
    try {
      const url = `http://${addresses[failures % addresses.length]}:2379/v3/kv/${method}`
      const signal = AbortSignal.timeout(timeoutMs)
      const response = await fetch(url, { method: 'POST', body: JSON.stringify(body), signal })
      if (!response.ok) throw new Error(await response.text())
      return await response.json()
    } catch (error) {
      failures++
      throw error
    }
  }
  return {
    async write(key) {
      await call('put', { key: btoa(key), value: btoa('1') }, REQUEST_TIMEOUT_MS)
    },
    async missing(keys) {
      const all = { key: btoa('\0'), range_end: btoa('\0'), keys_only: true }
      const { kvs = [] } = (await call('range', all, 10_000)) as { kvs?: { key: string }[] }
      const found = new Set(kvs.map(({ key }) => atob(key)))
      return keys.filter(key => !found.has(key))
    },
  }
}
