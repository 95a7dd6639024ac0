// Chooses the Node.js binary for a test file. End-to-end tests run on the binary that the packages
// contain, and so do the daemons and commands that they start.
import { delimiter, dirname } from 'node:path'
import { nodeProgram } from '../../deploy/package/tree.ts'
import { isScenario } from './tiers.ts'

/**
 * These tests install the packages, which bring their own Node.js. They use this machine's Node.js
 * and npm to test the npm package.
 */
export const INSTALLS_PACKAGES = /^test\/e2e\/(hosts|image|install|packages|remote|tutorial)\./

export interface TestNode {
  readonly program: string
  /** A PATH in which `node` is the program. */
  readonly path: string
}

/**
 * Downloads the binary if it is not cached.
 * @param choice `own` for this machine's Node.js, or a full version number
 */
export function nodeFor(file: string, choice = process.env['SKEIN_TEST_NODE']): TestNode {
  return packagedNode(isScenario(file) && !INSTALLS_PACKAGES.test(file) ? choice : 'own')
}

/** Returns the binary that the packages contain, unless `choice` selects another (see nodeFor). */
export function packagedNode(choice = process.env['SKEIN_TEST_NODE']): TestNode {
  const path = process.env['PATH'] ?? ''
  if (choice === 'own') return { program: process.execPath, path }
  const program = nodeProgram(choice || undefined)
  return { program, path: [dirname(program), path].join(delimiter) }
}
