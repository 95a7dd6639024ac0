// Defers the built-in modules that every command imports, some through commander, but few commands
// use. Loading them takes a tenth of a short command's time.
const DEFERRED = /^(node:)?(child_process|crypto|fs\/promises|http|os|stream\/consumers|zlib)$/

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
    }
    // For a default or namespace import, esbuild copies a module's own properties immediately, and
    // keeps its prototype. The exports are therefore inherited.
    return Object.create(new Proxy({}, handler)) as object
  }
}
