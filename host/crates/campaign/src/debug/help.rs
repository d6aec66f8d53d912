//! The debugger's help text.

use glomers_simulator::nemesis::TABLE;

const BEFORE_FAULTS: &str = "\
Moving through the run
  step [STOP]           go to the next event, or to the next STOP
  back [STOP]           go to the previous event, or to the previous STOP
  run [STOP]            go to the next breakpoint or STOP, or to the end
  rewind [STOP]         go to the previous breakpoint or STOP, or to the start
  go TIME|@EVENT|#MESSAGE  go to a time in seconds since the load began, an event, or a message's delivery
  break [STOP]          set a breakpoint, or list the breakpoints
  clear [N]             remove breakpoint N, or all breakpoints
STOP is one of
  message [TYPE]        a node receives a message
  NODE                  this node handles an event
  change FIELD [NODE]   a field of a node's state changes, such as `change log.0.term n2`
  assertion             an assertion fails or is first satisfied, or an invariant is violated
  anomaly               a violation becomes visible
  a CEL condition       it becomes true, such as `nodes.exists(n, n.state.role == 'leader')` or `time > 1.5`
Inspecting state
  state [NODE]          print the node states at this point
  why FIELD [NODE]      show the last event that changed a field, and its causes
Changing the run (each command replays it with one change at this point, as a new branch)
  lose [#MESSAGE]       drop a message, by default the one delivered here
  delay [#MESSAGE] MS   delay a message
  duplicate [#MESSAGE] [MS]  deliver a message twice
";

const AFTER_FAULTS: &str =
    "  cut NODE… [for MS]    partition nodes from the rest; `cut n1 -> n2` drops only messages from n1 to n2
  service FAILURE NODE… [for MS]  fail service calls: lost-request, lost-reply, unavailable, crash-before or crash-after
  restore AGE NODE… [for MS]  crash nodes, and restart them on their disks of AGE milliseconds earlier
  heal                  end all active faults
  without [FAULT]       skip the next fault, or the next of a kind such as `kill`; if none follows, the last one
  reseed [SEED]         continue with another seed
Branches
  branches              list the branches and their verdicts
  branch N              switch to a branch; 0 is the original run
  compare [N]           compare this branch with branch N, by default with its parent
  save FILE             save this branch as a scenario for `host test --schedule` and `host shrink`
  quit                  leave the debugger";

/// The list of all commands.
pub(super) fn help() -> String {
    let mut faults: Vec<_> = TABLE.iter().filter_map(|row| row.command.as_ref()).collect();
    faults.sort_by_key(|command| command.position);
    let faults: String = faults.iter().map(|command| format!("  {}\n", command.help)).collect();
    [BEFORE_FAULTS, &faults, AFTER_FAULTS].concat()
}
