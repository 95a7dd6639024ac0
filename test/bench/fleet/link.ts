// The sessions of one agent of the fleet, between its connection and the agent.
import type { AgentMessage, ManagerMessage } from '../../../proto/index.ts'
import type { Duplex } from '../../../runtime/duplex.ts'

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
          if (!this.isLost) listener(this.passesEndpoints ? message : withoutEndpoints(message))
        }),
      onEnd: listener =>
        inner.onEnd(error => {
          if (!this.isLost) listener(error)
        }),
    }
  }
}

function withoutEndpoints(message: ManagerMessage): ManagerMessage {
  if (message.message !== 'assignments') return message
  const assignments = { ...message.assignments, patches: [], endpoints: [], sums: [] }
  return { message: 'assignments', assignments }
}
