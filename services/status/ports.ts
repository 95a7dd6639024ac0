// The problem of a service whose published ports some nodes cannot serve.
import type { Node, Service } from '../../proto/index.ts'
import { namesText } from '../format/counted.ts'
import { unavailablePorts } from '../model/network-problems.ts'
import type { Finding } from './problem.ts'

export function portFinding(service: Service, reporting: readonly Node[]): Finding | undefined {
  const found = unavailablePorts(service, reporting)
  if (found.length === 0) return undefined
  const ports = [...new Set(found.map(({ port }) => port))]
  const nodes = [...new Set(found.map(({ node }) => node))].toSorted()
  return {
    code: 'port-unavailable',
    message: `cannot publish ${namesText(ports)} on ${namesText(nodes)}`,
    remedy: 'free the port there (ss -lntup shows its process), or publish a different port',
    output: found.map(({ message }) => message),
    nodes,
  }
}
