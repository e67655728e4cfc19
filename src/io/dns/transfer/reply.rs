//! Builds the messages of a response to a secondary. Each is signed if the request was.

use std::sync::Arc;

use domain::base::iana::{Rcode, Rtype};
use domain::base::message_builder::{AdditionalBuilder, AnswerBuilder, PushError};
use domain::base::{Message, MessageBuilder, RecordSection};
use domain::rdata::tsig::Time48;
use domain::tsig::{Key, ServerSequence};

use super::super::limits::UDP_PAYLOAD;
use super::listing::Record;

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
    pub(super) fn finish(
        &mut self,
        message: impl Into<AdditionalBuilder<Vec<u8>>>,
    ) -> Result<Vec<u8>, PushError> {
        let mut additional: AdditionalBuilder<Vec<u8>> = message.into();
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

    /// Signs an ordinary response to the request. If the result would exceed `room` octets, it is
    /// truncated instead.
    pub(super) fn sign(&mut self, response: &[u8], room: usize) -> Option<Vec<u8>> {
        let message = Message::from_slice(response).ok()?;
        let mut answer = self.start(message.header().rcode()).ok()?;
        answer.header_mut().set_aa(message.header().aa());
        if response.len() + self.trailer() > room {
            answer.header_mut().set_tc(true);
            return self.finish(answer).ok();
        }
        // Each record keeps its offset in the message, so compressed names stay valid.
        for record in verbatim(response, message.answer().ok()?)? {
            answer.push(record).ok()?;
        }
        let mut authority = answer.authority();
        for record in verbatim(response, message.authority().ok()?)? {
            authority.push(record).ok()?;
        }
        let mut additional = authority.additional();
        for record in verbatim(response, message.additional().ok()?)? {
            additional.push(record).ok()?;
        }
        self.finish(additional).ok()
    }
}

/// Returns the octets of each record in a section of `message`, up to the OPT record.
fn verbatim(message: &[u8], mut section: RecordSection<'_, [u8]>) -> Option<Vec<Record>> {
    let mut records = Vec::new();
    let mut start = section.pos();
    while section.next().transpose().ok()?.is_some_and(|record| record.rtype() != Rtype::OPT) {
        records.push(Record(message.get(start..section.pos())?.to_vec()));
        start = section.pos();
    }
    Some(records)
}
