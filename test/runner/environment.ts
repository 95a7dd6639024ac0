// Environment variables that reduce the CPU time of the many short processes that tests start.
import { INSTALLS_PACKAGES } from './node.ts'
import { isScenario } from './tiers.ts'

/** Tests that may download from the npm registry, besides those that install the packages. */
const USES_NPM = /^test\/(manager\/state\/etcd\/tls|manual\/site\/site)\./

/** Returns the environment for the process that runs a test file. */
export function environmentFor(file: string): NodeJS.ProcessEnv {
  const downloads = INSTALLS_PACKAGES.test(file) || USES_NPM.test(file)
  return {
    ...process.env,
    // Node's pipes are sockets, and a top-level `bash -c` that reads from a socket runs ~/.bashrc.
    SHLVL: '1',
    // Parsing a system's certificate bundle triples the time that Node takes to start.
    ...(!downloads && { NODE_EXTRA_CA_CERTS: undefined }),
    // Docker's programs have small heaps, which Go would otherwise collect very often.
    ...(isScenario(file) && { GOGC: '400' }),
  }
}
