//! Starts a resident process, and gives pieces to that of `--persistent`.

use std::fs::{self, File};

use pieces::{
    BundleWriter, Invocation, IoContext as _, ListedPiece, OutputJoiner, Record, Result, Template,
    remove_folder,
};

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
            Ok(line) => self
                .provide_resident(context, template, listed, subject, &line)?
                .map(|()| line),
            Err(reason) => Err(reason),
        };
        let (resident, line) = match (&mut self.resident, line) {
            (Some(resident), Ok(line)) => (resident, line),
            (_, line) => {
                let failure = Finished::without_process(line.err().unwrap_or_default());
                return context
                    .executor
                    .store_outputs(failure, begin, None, bundle)
                    .map(Some);
            }
        };

        let job = describe_job(context, &self.live);
        let attempt = self.watch.begin_attempt();
        let asked = resident
            .ask(job, &line, || self.watch.end_opening())
            .or_else(|error| resident.kill(job).and(Err(error)));
        let Some((mut finished, output)) = asked? else {
            return Ok(None);
        };

        attempt.end(&mut finished, &self.folders.out, &context.executor.masker);
        bundle.append(&output)?;
        let out = (template.uses_out() || self.watch.collects()).then_some(&*self.folders.out);
        let record = context
            .executor
            .store_outputs(finished, begin, out, bundle)?;
        out.map_or(Ok(()), |_| self.folders.empty_out())?;
        Ok(Some(record))
    }

    /// Returns the line for a piece, after saving its input. The inner error is the failure of the piece.
    fn write_request(
        &self,
        context: WorkContext<'_>,
        listed: &ListedPiece,
    ) -> Result<Result<Vec<u8>, String>> {
        let Some((input, data)) = listed.input.as_ref().zip(context.inputs) else {
            return Ok(self.requests.write(listed, None));
        };
        let folder = self.folders.describe().locate_inputs(listed);
        let path = self.folders.inputs.join("input");
        input.save_files(data, &folder)?;
        input.write(
            data,
            &mut OutputJoiner::default(),
            &mut File::create(&path).on_path("write", &path)?,
        )?;
        Ok(self.requests.write(listed, Some((&folder, &path))))
    }

    /// Starts the process unless it runs and can take this line. The inner error is the failure of the piece.
    fn provide_resident(
        &mut self,
        context: WorkContext<'_>,
        template: &Template,
        listed: &ListedPiece,
        subject: WatchSubject<'_>,
        line: &[u8],
    ) -> Result<Result<(), String>> {
        if let Some(mut unfit) = self
            .resident
            .take_if(|resident| !resident.accepts(line.first()))
        {
            unfit.kill(describe_job(context, &self.live))?;
        }
        if self.resident.is_some() {
            return Ok(Ok(()));
        }
        let invocation = self.prepare_resident(template, listed)?;
        self.start_resident(context, template, invocation, subject)
    }

    /// Creates an empty `{out}`, and returns the command of a new process. The inner error is the failure of the piece.
    pub(super) fn prepare_resident(
        &self,
        template: &Template,
        listed: &ListedPiece,
    ) -> Result<Result<Invocation, String>> {
        remove_folder(&self.folders.out);
        fs::create_dir(&self.folders.out).on_path("create", &self.folders.out)?;
        Ok(template
            .fill(std::slice::from_ref(listed), self.folders.describe())
            .map(|mut invocation| {
                invocation.variables.extend_from_slice(&self.variables);
                invocation
            }))
    }

    /// Starts that command. The inner error is the failure of the piece.
    pub(super) fn start_resident(
        &mut self,
        context: WorkContext<'_>,
        template: &Template,
        invocation: Result<Invocation, String>,
        subject: WatchSubject<'_>,
    ) -> Result<Result<(), String>> {
        let invocation = match invocation {
            Ok(invocation) => invocation,
            Err(reason) => return Ok(Err(reason)),
        };

        self.watch.choose(context.executor, subject);
        let started = Resident::start(
            context.executor,
            template,
            invocation,
            self.requests.protocol,
            self.watch.tracer(),
        )?;
        Ok(started.map(|resident| self.resident = Some(resident)))
    }
}
