//! Builds the messages of a response to a secondary. Each is signed if the request was.

use std::sync::Arc;

use domain::base::iana::Rcode;
use domain::base::message_builder::{AnswerBuilder, PushError};
use domain::base::{Message, MessageBuilder};
use domain::rdata::tsig::Time48;
use domain::tsig::{Key, ServerSequence};

use super::super::limits::UDP_PAYLOAD;

/// A writer for the messages of one response.
#[derive(Debug)]
pub(super) struct Reply<'q> {
    pub(super) request: &'q Message<[u8]>,
    /// Whether the request has an OPT record.
    pub(super) edns: bool,
    pub(super) signer: Option<ServerSequence<Arc<Key>>>,
}

impl Reply<'_> {
    /// Starts a message with the question, ready for records.
    pub(super) fn start(&self, rcode: Rcode) -> Result<AnswerBuilder<Vec<u8>>, PushError> {
        let mut answer = MessageBuilder::new_vec().start_answer(self.request, rcode)?;
        answer.header_mut().set_aa(rcode == Rcode::NOERROR);
        Ok(answer)
    }

    /// Returns the maximum number of octets that [`Self::finish`] adds.
    pub(super) fn trailer(&self) -> usize {
        const OPT_LEN: usize = 11;
        OPT_LEN + self.signer.as_ref().map_or(0, |signer| usize::from(signer.key().compose_len()))
    }

    /// Adds OPT and TSIG. Each signature covers the previous one, so messages must be sent in the
    /// order in which they are finished.
    pub(super) fn finish(&mut self, answer: AnswerBuilder<Vec<u8>>) -> Result<Vec<u8>, PushError> {
        let mut additional = answer.additional();
        if self.edns {
            additional.opt(|opt| {
                opt.set_udp_payload_size(UDP_PAYLOAD);
                Ok(())
            })?;
        }
        if let Some(signer) = &mut self.signer {
            signer.answer(&mut additional, Time48::now())?;
        }
        Ok(additional.finish())
    }

    /// Builds a message with only a response code.
    pub(super) fn error(&mut self, rcode: Rcode) -> Result<Vec<u8>, PushError> {
        self.finish(self.start(rcode)?)
    }
}
