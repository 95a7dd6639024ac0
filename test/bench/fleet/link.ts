// The sessions of one agent of the fleet, between its connection and the agent.
import type { AgentMessage, ManagerMessage } from '../../../proto/index.ts'
import type { Duplex } from '../../../runtime/duplex.ts'
import { inTurn } from './turns.ts'

type Session = Duplex<ManagerMessage, AgentMessage>

export class Link {
  /**
   * Whether the agent gets the endpoints in its assignments. All agents receive and decode them,
   * but one machine cannot keep them for all hosts of a fleet: 2,000 tables have ten million rows.
   */
  readonly passesEndpoints: boolean
  /** Whether a manager has welcomed the agent, and the session has not ended. */
  isOpen = false
  /** A lost host is silent in both directions. */
  isLost = false
  /** Number of messages that wait for their turn. */
  #waiting = 0

  constructor(passesEndpoints: boolean) {
    this.passesEndpoints = passesEndpoints
  }

  carry(inner: Session): Session {
    return {
      get backlog() {
        return inner.backlog
      },
      send: message => {
        if (!this.isLost) inner.send(message)
      },
      end: error => {
        this.isOpen = false
        if (!this.isLost) inner.end(error)
      },
      onMessage: listener =>
        inner.onMessage(message => {
          this.isOpen ||= message.message === 'welcome'
          this.#pass(this.passesEndpoints ? message : withoutEndpoints(message), listener)
        }),
      onEnd: listener => inner.onEnd(error => this.#inOrder(0, () => listener(error))),
    }
  }

  #pass(message: ManagerMessage, listener: (message: ManagerMessage) => void): void {
    if (message.message === 'heartbeatAck' && this.#waiting > 0) {
      // It overtakes assignments, so it must not say that the agent has them.
      const heartbeatAck = { ...message.heartbeatAck, tablesVersion: 0 }
      if (!this.isLost) listener({ message: 'heartbeatAck', heartbeatAck })
      return
    }
    this.#inOrder(message.assignments?.tasks.length ?? 0, () => listener(message))
  }

  /** Messages with tasks wait for their turn, and later ones behind them. */
  #inOrder(tasks: number, deliver: () => void): void {
    if (tasks === 0 && this.#waiting === 0) {
      if (!this.isLost) deliver()
      return
    }
    this.#waiting += 1
    inTurn(tasks, () => {
      this.#waiting -= 1
      if (!this.isLost) deliver()
    })
  }
}

function withoutEndpoints(message: ManagerMessage): ManagerMessage {
  if (message.message !== 'assignments') return message
  const assignments = { ...message.assignments, patches: [], endpoints: [], sums: [] }
  return { message: 'assignments', assignments }
}
