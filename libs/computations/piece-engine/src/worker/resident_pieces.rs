//! Gives pieces to the process of `--call` or `--persistent`, and starts that when it is needed.

use std::fs::{self, File};

use pieces::{BundleWriter, IoContext as _, ListedPiece, OutputJoiner, Record, Result, Template, Work, remove_folder};

use super::{PieceWorker, WorkContext, describe_job};
use crate::{
    WatchSubject,
    execute::{Finished, Resident},
};

impl PieceWorker {
    pub(super) fn ask_resident(
        &mut self,
        context: WorkContext<'_>,
        template: &Template,
        listed: &ListedPiece,
        subject: WatchSubject<'_>,
        bundle: &mut BundleWriter,
    ) -> Result<Option<Record>> {
        let begin = bundle.end();
        let line = match self.write_request(context, listed)? {
            Ok(line) => self.start_resident(context, template, listed, subject, &line)?.map(|()| line),
            Err(reason) => Err(reason),
        };
        let (resident, line) = match (&mut self.resident, line) {
            (Some(resident), Ok(line)) => (resident, line),
            (_, line) => {
                let failure = Finished::without_process(line.err().unwrap_or_default());
                return context.executor.store_outputs(failure, begin, None, bundle).map(Some);
            }
        };
        let job = describe_job(context, &self.live);
        let attempt = self.watch.begin_attempt();
        let asked =
            resident.ask(job, &line, || self.watch.end_opening()).or_else(|error| resident.kill(job).and(Err(error)));
        let Some((mut finished, output)) = asked? else { return Ok(None) };
        attempt.end(&mut finished, &self.out, &context.executor.masker);
        bundle.append(&output)?;
        let out = Some(&*self.out).filter(|_| template.uses_out() || resident.takes_out || self.watch.collects());
        let record = context.executor.store_outputs(finished, begin, out, bundle)?;
        // The folder itself stays, because the process may have opened it.
        let entries = out.into_iter().flat_map(fs::read_dir).flatten().flatten();
        entries.for_each(|entry| remove_folder(&entry.path()));
        out.map_or(Ok(()), |out| fs::create_dir_all(out).on_path("create", out))?;
        Ok(Some(record))
    }

    /// Returns the line for a piece, after saving its input. The inner error is the failure of the piece.
    fn write_request(&self, context: WorkContext<'_>, listed: &ListedPiece) -> Result<Result<Vec<u8>, String>> {
        let Some((input, data)) = listed.input.as_ref().zip(context.inputs) else {
            return Ok(self.requests.write(listed, None));
        };
        let folder = self.folders().locate_inputs(listed);
        let path = self.inputs.join("input");
        input.save_files(data, &folder)?;
        input.write(data, &mut OutputJoiner::default(), &mut File::create(&path).on_path("write", &path)?)?;
        Ok(self.requests.write(listed, Some((&folder, &path))))
    }

    /// Starts the process unless it runs and can take this line. The inner error is the failure of the piece.
    fn start_resident(
        &mut self,
        context: WorkContext<'_>,
        template: &Template,
        listed: &ListedPiece,
        subject: WatchSubject<'_>,
        line: &[u8],
    ) -> Result<Result<(), String>> {
        if let Some(mut unfit) = self.resident.take_if(|resident| !resident.accepts(line.first())) {
            unfit.kill(describe_job(context, &self.live))?;
        }
        if self.resident.is_some() {
            return Ok(Ok(()));
        }
        remove_folder(&self.out);
        fs::create_dir(&self.out).on_path("create", &self.out)?;
        let mut invocation = match template.fill(std::slice::from_ref(listed), self.folders()) {
            Ok(invocation) => invocation,
            Err(reason) => return Ok(Err(reason)),
        };
        invocation.variables.extend_from_slice(&self.variables);
        if let Work::Call(function) = &context.run.work {
            self.requests.insert_caller(&mut invocation, function, context.run, &self.out);
        }
        self.watch.choose(context.executor, subject);
        let started =
            Resident::start(context.executor, template, invocation, self.requests.protocol, self.watch.tracer())?;
        Ok(started.map(|resident| self.resident = Some(resident)))
    }
}
