//! Plans the load of a quiet run in which one message fails. [`crate::single_message`] chooses that message
//! from a census of the same load, so every step that depends on the choice comes after the message.

use super::{Arrangement, Rounds, one_of};
use crate::decisions::planner::Step;
use crate::nemesis::{Targets, describe};
use crate::single_message::MessageFault;
use crate::strategies::Plot;

impl Rounds {
    pub(super) fn plan_quiet_run(&mut self) {
        let Arrangement::SingleMessage(target, delay_ns) = &self.arrangement else { return };
        let (target, delay_ns, scale_ns) = (target.clone(), *delay_ns, self.style.scale_ns);
        self.wake_nodes();
        let count = one_of(&[1, 2, 4, 8], &mut self.rng) * self.nodes as u32;
        self.scatter(count, 0, (Plot::ROUNDS - 1) * scale_ns, true);
        let Some(target) = target else { return };
        if let MessageFault::Stop { fault, node, at_ns } = target.fault
            && let Some(action) = describe(fault).start_on(Targets { share: None, nodes: vec![node] })
        {
            self.steps.push((at_ns, Step::Act(action.clone())));
            self.steps.push((at_ns + delay_ns + 1, Step::End(action)));
        }
        // Newer data makes a late message harmful, but it can also repair a loss. So only some runs write more.
        let (sent_ns, may_write) = (target.sent_ns, self.percent(60));
        self.scatter(self.nodes as u32, sent_ns, delay_ns, may_write);
        self.read_everywhere(sent_ns + delay_ns, scale_ns / 4);
        self.scatter(self.nodes as u32, sent_ns + delay_ns, scale_ns, may_write);
        self.read_everywhere(sent_ns + delay_ns + scale_ns, scale_ns);
    }
}
