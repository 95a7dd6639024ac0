// Entry point of the built `skein` command, dist/cli/main.js. It runs a bundle of cli/main.ts.
import { fileURLToPath } from 'node:url'
import { codeCachePath, loadBundle } from './code-cache.ts'
import { bundleName, frequentCommand } from './frequent.ts'
import type { main } from './main.ts'

const command = frequentCommand(process.argv.slice(2))
const path = fileURLToPath(new URL(`${bundleName(command)}.js`, import.meta.url))
const bundle = loadBundle(path, codeCachePath(process.env, command))
const cli = bundle.exports as { readonly main: typeof main }
// Applies if the event loop becomes empty before the command has finished.
process.exitCode = 1
cli.main().then(
  ({ exitCode, isCacheable }) => {
    process.exitCode = exitCode
    if (isCacheable) bundle.save()
  },
  (error: unknown) => {
    process.stderr.write(`${error instanceof Error ? error.stack : String(error)}\n`)
    process.exit(1)
  },
)
