import type { Test } from 'tap'

const NAMES = ['https_proxy', 'all_proxy', 'no_proxy'].flatMap(name => [name, name.toUpperCase()])

/** Clears the proxy variables until the test ends, so that requests reach its own servers. */
export function withoutHttpsProxy(t: Test): void {
  const saved = Object.entries(process.env).filter(([name]) => NAMES.includes(name))
  const clear = (): void => {
    for (const name of NAMES) delete process.env[name]
  }
  clear()
  t.teardown(() => {
    clear()
    Object.assign(process.env, Object.fromEntries(saved))
  })
}
