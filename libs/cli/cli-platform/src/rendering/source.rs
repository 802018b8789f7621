//! Renders a chart or an overlay as often as it takes to find its generated values and its copies of Secrets.

use std::{path::Path, time::Duration};

use cli_base::failure::Failure;
use jiff::Timestamp;
use manifests::{Place, annotations::REPLACE_VALUES, list_places};
use serde_json::Value;
use task_model::Problem;

use super::{
    Pass, ProgramOutput, RenderedFile, chart,
    checksums::{ChecksumInputs, find_varying_checksums},
    cluster::Disguise,
    generated::{GeneratedValues, LiveObjects, recipes::FixedRenderings},
    helm::Release,
    kustomization::add_local_inputs,
    lookups::Lookups,
    objects::{add_to_annotation, align_objects, is_secret, name_object, parse_files, write_files},
    overlay::{self, FileAccess},
    secret_copies::{CopyFinder, lacks_places},
    usage::ChartUsage,
    values::ChartValues,
};
use crate::options::RegenerateTarget;

/// With more calls of random functions, each computed value counts as depending on all. Each call costs a rendering.
const MAX_TRACED_CALLS: usize = 40;

/// A chart or an overlay, with everything that its rendering needs.
pub(super) struct Source<'a> {
    pub path: &'a Path,
    pub program: Program<'a>,
    pub release: Release<'a>,
    pub regenerate: &'a [RegenerateTarget],
}

pub(super) enum Program<'a> {
    Helm {
        values: ChartValues,
        skips_definitions: bool,
    },
    Kustomize {
        main_file: &'a Path,
        access: FileAccess,
    },
}

/// Objects that are ready to be sent.
pub(super) struct FinalOutput {
    pub files: Vec<RenderedFile>,
    /// Files of the folders `crds`, which are no templates.
    pub definitions: Vec<RenderedFile>,
    pub warnings: Vec<Problem>,
    /// True if the next rendering gives other objects.
    pub varies: bool,
    pub counts_revisions: bool,
    /// Targets of `--regenerate` that have got new values.
    pub regenerated: Vec<RegenerateTarget>,
}

/// The objects of the first rendering, and their versions in the others.
struct Renderings {
    first: Vec<Value>,
    again: Vec<Value>,
    /// With other guesses about what `lookup` may not see.
    guessed: Vec<Value>,
    /// With stand-ins for the values that `lookup` has read. Null if the chart refuses these.
    disguised: Vec<Value>,
    /// See [`CopyFinder::without_secrets`].
    without_secrets: Option<Vec<Value>>,
}

impl Source<'_> {
    /// Returns the objects with their live generated values, and with the marks for the server.
    pub(super) async fn render(&self) -> Result<FinalOutput, Failure> {
        let rendered = self.render_twice().await;
        let lookups = self.take_lookups()?;
        let (output, again) = rendered.map_err(|failure| lookups.explain_failure(failure))?;

        let mut result = FinalOutput {
            files: output.files,
            definitions: output.definitions,
            warnings: output.warnings,
            varies: false,
            counts_revisions: output.counts_revisions,
            regenerated: vec![],
        };
        if again.is_none() && lookups.answers.is_empty() && self.regenerate.is_empty() {
            return Ok(result);
        }

        let renderings = self
            .compare_renderings(&result.files, again, &lookups)
            .await?;
        let mut objects = renderings.first.clone();
        let generated = self
            .keep_generated_values(&mut objects, &renderings, &lookups)
            .await?;
        let passes_keys_on = lookups.mark_passed_keys(&mut objects, &renderings.disguised);
        let mut checksums = vec![];
        if passes_keys_on || generated.list_values().next().is_some() {
            checksums = self
                .replace_checksums(&mut objects, &renderings, &lookups, &generated)
                .await?;
        }

        let mut values = lookups.list_copied_values();
        if generated.has_secrets() {
            values.extend(generated.list_values());
        }
        let finder = CopyFinder {
            lookups: &lookups,
            values,
            renderings: [&renderings.first, &renderings.again, &renderings.disguised],
            without_secrets: renderings.without_secrets.as_deref(),
        };
        finder.mark_copies(&mut objects)?;

        let varying = renderings.list_varying(&generated, &checksums);
        result.varies = !varying.is_empty() || generated.has_new_values();
        result
            .warnings
            .extend(describe_varying(&result.files, &varying));
        let used = self
            .regenerate
            .iter()
            .filter(|target| generated.has_regenerated(target));
        result.regenerated = used.cloned().collect();
        result
            .regenerated
            .extend(self.give_up_keys(&mut objects).await?);
        write_files(&mut result.files, &objects);
        Ok(result)
    }

    /// Lets the server delete the live keys that `--regenerate` names and the chart no longer has. Returns these targets.
    async fn give_up_keys(&self, objects: &mut [Value]) -> Result<Vec<RegenerateTarget>, Failure> {
        let mut used = vec![];
        for object in objects.iter_mut().filter(|object| is_secret(object)) {
            for target in self.regenerate {
                let Some((key, cluster)) = target
                    .find_key(&name_object(object))
                    .zip(self.release.cluster)
                else {
                    continue;
                };

                let live = cluster.read_live(object).await?;
                let exists = live.keys.iter().flatten().any(|own| own == key)
                    || live
                        .objects
                        .iter()
                        .any(|secret| secret["data"].get(key).is_some());

                if exists
                    && ["data", "stringData"]
                        .iter()
                        .all(|map| object[map].get(key).is_none())
                {
                    add_to_annotation(object, REPLACE_VALUES, key);
                    used.push(target.clone());
                }
            }
        }
        Ok(used)
    }

    async fn render_twice(&self) -> Result<(ProgramOutput, Option<Vec<RenderedFile>>), Failure> {
        let first = self.run(Pass::First).await?;
        if !first.may_vary {
            return Ok((first, None));
        }

        // A value that is computed from the time has to differ too.
        if first.reads_clock {
            let elapsed =
                Duration::from_nanos(Timestamp::now().subsec_nanosecond().unsigned_abs().into());
            tokio::time::sleep(Duration::from_secs(1).saturating_sub(elapsed)).await;
        }
        let again = self.run(Pass::Again).await?;
        Ok((first, Some(again.files)))
    }

    async fn run(&self, pass: Pass) -> Result<ProgramOutput, Failure> {
        match &self.program {
            Program::Helm {
                values,
                skips_definitions,
            } => {
                let pass = if *skips_definitions && pass == Pass::First {
                    Pass::Again
                } else {
                    pass
                };
                Box::pin(chart::render_chart(self.path, &self.release, values, pass)).await
            }
            Program::Kustomize { main_file, access } => {
                Box::pin(overlay::render_overlay(
                    self.path,
                    main_file,
                    &self.release,
                    *access,
                ))
                .await
            }
        }
    }

    /// Renders with changed answers to `lookup`. Returns `None` if the chart does not accept them.
    async fn try_rendering(
        &self,
        pass: Pass,
        disguise: Disguise,
    ) -> Result<Option<ProgramOutput>, Failure> {
        let Some(cluster) = self.release.cluster else {
            return Ok(None);
        };

        cluster.set_disguise(disguise);
        let output = self.run(pass).await;
        cluster.set_disguise(Disguise::None);
        cluster.take_lookups()?;
        Ok(output.ok())
    }

    fn take_lookups(&self) -> Result<Lookups, Failure> {
        match self.release.cluster {
            Some(cluster) => cluster.take_lookups(),
            None => Ok(Lookups::default()),
        }
    }

    /// Fails if the objects depend on something that `lookup` may not see.
    async fn compare_renderings(
        &self,
        files: &[RenderedFile],
        again: Option<Vec<RenderedFile>>,
        lookups: &Lookups,
    ) -> Result<Renderings, Failure> {
        let first = parse_files(files);
        let again = match again {
            Some(files) => align_objects(&first, &parse_files(&files)),
            None => first.clone(),
        };
        lookups.refuse_hidden_copies(self.path, &first)?;

        let mut guessed = first.clone();
        if lookups.is_incomplete() {
            let output = self
                .try_rendering(Pass::Again, Disguise::OtherGuesses)
                .await?;
            let objects = output.map(|output| parse_files(&output.files));
            lookups.refuse_guesses(self.path, &first, &again, objects.as_deref())?;
            guessed = align_objects(&first, &objects.unwrap_or_default());
        }

        let mut disguised = first.clone();
        if !lookups.list_read_values().is_empty() {
            let output = self.try_rendering(Pass::Again, Disguise::StandIns).await?;
            disguised = align_objects(&first, &parse_files(&output.unwrap_or_default().files));
        }

        let mut without_secrets = None;
        if lacks_places(&first, &disguised) {
            let disguise = Disguise::Without(lookups.list_secrets());
            let output = self.try_rendering(Pass::Again, disguise).await?;
            without_secrets =
                output.map(|output| align_objects(&first, &parse_files(&output.files)));
        }
        Ok(Renderings {
            without_secrets,
            first,
            again,
            guessed,
            disguised,
        })
    }

    async fn keep_generated_values(
        &self,
        objects: &mut [Value],
        renderings: &Renderings,
        lookups: &Lookups,
    ) -> Result<GeneratedValues, Failure> {
        let mut generated = GeneratedValues::find(&renderings.first, &renderings.again);
        let live = self
            .read_live_objects(objects, generated.list_objects())
            .await?;
        generated.keep(objects, &live, self.regenerate, Timestamp::now())?;

        if self.release.cluster.is_some() {
            let fixed = self
                .render_fixed(&generated, &renderings.first, lookups)
                .await?;
            generated.check_recipes(objects, &live, &fixed, lookups.has_stand_ins())?;
        }
        Ok(generated)
    }

    async fn read_live_objects(
        &self,
        objects: &[Value],
        indexes: impl IntoIterator<Item = usize>,
    ) -> Result<LiveObjects, Failure> {
        let mut live = LiveObjects::new();
        if let Some(cluster) = self.release.cluster {
            for index in indexes {
                live.insert(index, cluster.read_live(&objects[index]).await?);
            }
        }
        Ok(live)
    }

    /// Renders the chart without randomness, as often as these values need it.
    async fn render_fixed(
        &self,
        generated: &GeneratedValues,
        objects: &[Value],
        lookups: &Lookups,
    ) -> Result<FixedRenderings, Failure> {
        let mut fixed = FixedRenderings::default();
        if !generated.needs_recipes() {
            return Ok(fixed);
        }
        fixed.inputs = self.hash_inputs();
        fixed
            .inputs
            .extend(lookups.join_foreign_values(objects).unwrap_or_default());
        if matches!(self.program, Program::Kustomize { .. }) {
            return Ok(fixed);
        }

        // A recipe must be the same before and after the chart finds its own Secrets.
        let own = lookups.list_own_secrets(objects);
        let render = async |changed_call| {
            let output = self
                .try_rendering(Pass::Fixed { changed_call }, Disguise::Without(own.clone()))
                .await?;
            let output = output.unwrap_or_default();
            Ok::<_, Failure>((
                align_objects(objects, &parse_files(&output.files)),
                output.random_calls,
            ))
        };

        let (first, calls) = render(None).await?;
        fixed.plain.push(first);
        if !generated.has_recipes(&fixed) {
            return Ok(fixed);
        }
        fixed.plain.push(render(None).await?.0);

        if generated.is_mixed() && calls <= MAX_TRACED_CALLS {
            // The last one changes nothing. It shows that a chart without such calls was traced.
            for call in 0..=calls {
                fixed.by_call.push(render(Some(call)).await?.0);
            }
        }
        Ok(fixed)
    }

    fn hash_inputs(&self) -> Vec<u8> {
        match &self.program {
            Program::Helm { values, .. } => values.scan_chart(self.path).hash_inputs(),
            Program::Kustomize { .. } => {
                let mut paths = vec![self.path.to_owned()];
                add_local_inputs(self.path, &mut paths);
                ChartUsage::scan(&paths, &[]).hash_inputs()
            }
        }
    }

    /// Returns the places of the checksums that no longer vary.
    async fn replace_checksums(
        &self,
        objects: &mut [Value],
        renderings: &Renderings,
        lookups: &Lookups,
        generated: &GeneratedValues,
    ) -> Result<Vec<(usize, Place)>, Failure> {
        // A checksum of a Secret that nobody can read has to restart the pods each time.
        let Some(foreign_values) = lookups.join_foreign_values(objects) else {
            return Ok(vec![]);
        };
        let others = [
            &renderings.again[..],
            &renderings.guessed,
            &renderings.disguised,
        ];
        let regenerated: Vec<_> = generated.list_regenerated().collect();
        let inputs = ChecksumInputs::new(&renderings.first, &others, &regenerated, foreign_values);

        let mut checksums = find_varying_checksums(&renderings.first, &others);
        // A generated value may itself be hexadecimal.
        checksums.retain(|(index, place)| !generated.is_kept(*index, place));
        let live = self
            .read_live_objects(objects, checksums.iter().map(|(index, _)| *index))
            .await?;

        for (index, place) in &checksums {
            let live = live.get(index).and_then(|answer| answer.objects.first());
            inputs.replace_checksum(&mut objects[*index], place, live);
        }
        Ok(checksums)
    }
}

impl Renderings {
    /// Returns the objects that every revision changes.
    fn list_varying(
        &self,
        generated: &GeneratedValues,
        checksums: &[(usize, Place)],
    ) -> Vec<&Value> {
        let mut varying = vec![];
        for (index, (object, again)) in self.first.iter().zip(&self.again).enumerate() {
            if manifests::is_never_updated(object) {
                continue;
            }

            let varies = list_places(object).into_iter().any(|place| {
                object.pointer(&place.pointer) != again.pointer(&place.pointer)
                    && !generated.is_kept(index, &place)
                    && !checksums.contains(&(index, place))
            });
            if varies {
                varying.push(object);
            }
        }
        varying
    }
}

fn describe_varying(files: &[RenderedFile], varying: &[&Value]) -> Vec<Problem> {
    let text = "it differs between two renderings, so every revision changes it, as with Helm; remove random names, \
                annotations and times from the template, because Marea replaces pods by itself when their settings change";

    let mut warnings = vec![];
    for file in files {
        for object in parse_files(std::slice::from_ref(file)) {
            if varying.contains(&&object) {
                warnings.push(Problem {
                    file: file.path.display().to_string(),
                    ..Problem::warning("object_varies", text).on(name_object(&object))
                });
            }
        }
    }
    warnings
}
