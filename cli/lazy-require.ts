// Defers the built-in modules that every command imports, mostly through commander and grpc-js,
// but few commands use. Loading them takes a tenth of a short command's time.
const DEFERRED = /^(node:)?(child_process|crypto|dns|fs\/promises|stream\/consumers|zlib)$/

export type Require = (name: string) => object

/** Returns a require() whose deferred modules are loaded when one of their exports is read. */
export function lazyRequire(load: Require): Require {
  return name => {
    if (!DEFERRED.test(name)) return load(name)
    let loaded: object | undefined
    const actual = (): object => (loaded ??= load(name))
    const handler: ProxyHandler<object> = {
      get: (_, key) => Reflect.get(actual(), key),
      has: (_, key) => key in actual(),
      ownKeys: () => Reflect.ownKeys(actual()),
      getOwnPropertyDescriptor(_, key) {
        const descriptor = Reflect.getOwnPropertyDescriptor(actual(), key)
        return descriptor && { ...descriptor, configurable: true }
      },
    }
    return new Proxy({}, handler)
  }
}
