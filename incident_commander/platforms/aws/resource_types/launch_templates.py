"""Describes the launch templates of Auto Scaling groups."""

import re
from collections.abc import Iterator

from incident_commander.core.aws.account import ResourceProblem

from .document import Document, Json
from .resource_type import (
    Read,
    Relation,
    Request,
    ResourceRevision,
    ResourceType,
    compute_previous_revision,
    compute_short_digest,
)

_UNUSABLE_IMAGE_STATES = ("deregistered", "disabled", "invalid", "failed", "error")


def identify_launch_template(specification: Document) -> str:
    """Return the identifier of the version of a template that a group launches, or an empty string if it has none."""
    template_id = specification.text("LaunchTemplateId")
    version = specification.text("Version") or "$Default"
    return f"{template_id}:{version}:{specification.text('LaunchTemplateName')}" if template_id else ""


def _version(template: Document, version: str) -> Request:
    return {**template.pick("LaunchTemplateId"), "Versions": [version] if version else None}


def _preceding_version(template: Document) -> Request:
    number = template.first("version").number("VersionNumber")
    return _version(template, compute_previous_revision(str(number)))


def _without_secrets(answer: Document) -> Json:
    """Keep the settings of each version. Only a digest of its user data is kept, which shows that it was changed."""
    versions = []
    for version in answer.children("LaunchTemplateVersions"):
        data = version.child("LaunchTemplateData")
        settings: Json = {
            **data.pick("ImageId", "InstanceType", "KeyName", CpuCredits="CreditSpecification.CpuCredits"),
            **data.pick(VolumeSize="BlockDeviceMappings.Ebs.VolumeSize", KmsKeyId="BlockDeviceMappings.Ebs.KmsKeyId"),
            **data.pick(IMDSv2="MetadataOptions.HttpTokens", MarketType="InstanceMarketOptions.MarketType"),
            **data.child("MetadataOptions").pick("HttpPutResponseHopLimit"),
            "IamInstanceProfile": data.text("IamInstanceProfile.Arn") or data.value("IamInstanceProfile.Name"),
            "SecurityGroupIds": sorted(data.texts("SecurityGroupIds") + data.texts("NetworkInterfaces.Groups")),
            "UserData": compute_short_digest(data.text("UserData")),
        }
        versions.append({**version.pick("VersionNumber", "CreateTime"), "Settings": settings})
    return versions


def _image_request(template: Document) -> Request:
    image = _image_of(template)
    return {"ImageIds": [image] if image else None, "IncludeDeprecated": True, "IncludeDisabled": True}


class LaunchTemplate(ResourceType):
    """The version of a launch template that a group launches, such as `3` or `$Latest`."""

    key = "launch_template"
    noun = "launch template"
    api = "ec2"
    pattern = re.compile(r"(?P<LaunchTemplateId>lt-[0-9a-f]{8,17}):(?P<Version>\$?\w+):(?P<LaunchTemplateName>.*)")

    reads = (
        Read(
            "ec2:DescribeLaunchTemplateVersions",
            ask=lambda template: _version(template, template.text("Version")),
            keep=_without_secrets,
            into="version",
            in_inventory=True,
            proves_existence=True,
        ),
        Read("ec2:DescribeLaunchTemplateVersions", ask=_preceding_version, keep=_without_secrets, into="preceding"),
        Read(
            "ec2:DescribeImages",
            ask=_image_request,
            keep=lambda answer: [image.pick("State", "StateReason") for image in answer.children("Images")],
            into="images",
            unset_codes=("InvalidAMIID.Unavailable",),
        ),
    )
    max_in_inventory = 50
    not_configuration = ("preceding",)

    def id(self, template: Document) -> str:
        return f"{template.required('LaunchTemplateId')}:{template.required('Version')}"

    def name(self, template: Document) -> str:
        return template.text("LaunchTemplateName") or template.required("LaunchTemplateId")

    def aliases(self, template: Document) -> list[str]:
        # With the ID of its image, a call that deregisters the image is a change to the template.
        return [template.text("LaunchTemplateId"), _image_of(template)]

    def settings(self, template: Document) -> Json:
        return template.first("version").value("Settings")

    def status(self, template: Document) -> Json:
        return {**template.pick("LaunchTemplateId"), **template.first("version").pick("VersionNumber")}

    def revised_settings(self, template: Document) -> Json:
        return self.settings(template)

    def revisions(self, template: Document) -> Iterator[ResourceRevision]:
        yield ResourceRevision(
            template.first("preceding").value("Settings"), template.first("version").time("CreateTime")
        )

    def relations(self, template: Document) -> Iterator[Relation]:
        yield Relation("uses", template.texts("version.Settings.SecurityGroupIds"), through="SecurityGroupIds")
        yield Relation("uses", template.texts("version.Settings.KmsKeyId"), through="KmsKeyId")

    def problems(self, template: Document) -> Iterator[ResourceProblem]:
        image = template.first("images")
        state = image.text("State")
        if template.was_read("images") and (not image or state in _UNUSABLE_IMAGE_STATES):
            condition = f"is in the state {state}" if image else "does not exist or is no longer shared"
            yield ResourceProblem(
                fault="unschedulable",
                what=f"refers to the image {_image_of(template)}, which {condition}",
                reason=image.text("StateReason.Message"),
                fix="Create a version of the template with an available image, and make the group use it.",
                may_be_intended=True,  # it does no harm until the group has to launch an instance
            )


def _image_of(template: Document) -> str:
    """Return the ID of the image, or an empty string if the template reads it from a parameter."""
    image = template.first("version").text("Settings.ImageId")
    return image if image.startswith("ami-") else ""
